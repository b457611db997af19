#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "client/submit/distributed_launcher.h"

static const struct {
    const char *script, *launcher; /* NULL: none */
} scripts[] = {
    { "torchrun --nproc_per_node=4 train.py", "torchrun" },
    { "#!/bin/bash\n\nmodule load cuda\nexport A=1\nsrun torchrun \\\n  --nnodes 1 train.py\n",
      "torchrun" },
    { "python3 -u -m torch.distributed.run --standalone train.py", "torchrun" },
    { "python -m torch.distributed.launch train.py", "torch.distributed.launch" },
    { "OMP_NUM_THREADS=4 accelerate launch train.py", "accelerate" },
    { "cd x && uv run deepspeed train.py", "deepspeed" },
    { "if true; then /opt/openmpi/bin/mpirun -np 4 ./solve; fi", "mpirun" },
    { "out=$(mpiexec ./solve)", "mpiexec" },
    { "bash -lc 'cd x; torchrun train.py'", "torchrun" },
    { "# torchrun train.py\npython3 train.py", NULL },
    { "echo \"torchrun is next\"; pip install accelerate deepspeed; which torchrun", NULL },
    { "accelerate config default", NULL },
    { "python3 train.py --launcher torchrun.yaml", NULL },
    { "", NULL },
    { "echo 'open", NULL },
    { "a\\", NULL },
};

static void a_script_tells_what_it_starts(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof scripts / sizeof *scripts; i++) {
        const char *found = gpu_launcher_in_script(scripts[i].script);
        const char *wanted = scripts[i].launcher;
        if (!found != !wanted || (found && strcmp(found, wanted) != 0))
            fail_msg("'%s' starts %s and not %s", scripts[i].script, found ? found : "none",
                     wanted ? wanted : "none");
    }
}

static void so_do_the_words_of_a_command(void **state)
{
    (void)state;
    char *torchrun[] = { (char *)"/venv/bin/torchrun", (char *)"train.py", NULL };
    char *inside[] = { (char *)"sh", (char *)"-c", (char *)"exec mpirun ./a", NULL };
    char *plain[] = { (char *)"./train", (char *)"torchrun", NULL };
    assert_string_equal(gpu_launcher_in_argv(torchrun), "torchrun");
    assert_string_equal(gpu_launcher_in_argv(inside), "mpirun");
    assert_null(gpu_launcher_in_argv(plain));
    assert_null(gpu_launcher_in_argv(NULL));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_script_tells_what_it_starts),
        cmocka_unit_test(so_do_the_words_of_a_command),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
