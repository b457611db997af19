#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/cleanup.h"
#include "cmd/slurm/srun/gpu_binding.h"

#define FOUR "GPU-a,GPU-b,GPU-c,GPU-d"

static void sees(const struct srun_gpus *g, uint32_t process, uint32_t count, const char *gpus)
{
    struct attach_gpus c;
    struct err e = ERR_INIT;
    int r = srun_bind_gpus(g, process, count, 4, &c, &e);
    auto_free char *found = r == 0 && c.all ? srun_visible_devices(FOUR, &c) : NULL;
    assert_string_equal(r < 0 ? e.text : found ? found : "all", gpus);
}

static void each_task_gets_its_own_gpus(void **state)
{
    (void)state;
    struct srun_gpus one = { .per_task = 1 }, two = { .per_task = 2 }, four = { .per_task = 4 };
    sees(&one, 0, 4, "GPU-a");
    sees(&one, 3, 4, "GPU-d");
    sees(&two, 0, 2, "GPU-a,GPU-b");
    sees(&two, 1, 2, "GPU-c,GPU-d");
    sees(&four, 0, 1, FOUR);
    sees(&one, 0, 1, "GPU-a"); /* three more such steps can run concurrently */
    sees(&(struct srun_gpus){ .bind = "per_task:2" }, 1, 2, "GPU-c,GPU-d");
}

static void several_tasks_share_one_gpu(void **state)
{
    (void)state;
    struct srun_gpus two = { .tasks_per = 2 };
    sees(&two, 1, 4, "GPU-a");
    sees(&two, 2, 4, "GPU-b");
    sees(&(struct srun_gpus){ .bind = "verbose,single:2" }, 2, 4, "GPU-b");
    sees(&(struct srun_gpus){ .bind = "map_gpu:3,1" }, 2, 4, "GPU-d");
    sees(&(struct srun_gpus){ .bind = "map_gpu:3,1" }, 1, 4, "GPU-b");
}

static void a_step_gets_the_requested_gpus(void **state)
{
    (void)state;
    sees(&(struct srun_gpus){ .given = true, .step = 2 }, 1, 2, "GPU-a,GPU-b");
    sees(&(struct srun_gpus){ .given = true, .step = 2, .bind = "none" }, 1, 2, "GPU-a,GPU-b");
    sees(&(struct srun_gpus){ .bind = "none" }, 1, 2, "all");
    sees(&(struct srun_gpus){ .per_task = 1, .bind = "none" }, 1, 2, "GPU-a,GPU-b");
    sees(&(struct srun_gpus){ .given = true, .step = 5 }, 0, 1,
         "this step requests 5 GPUs, but the job has 4");
    sees(&(struct srun_gpus){ .bind = "map_gpu:7" }, 0, 1,
         "task 0 is bound to GPU 7, but the step's GPU count is 4");
}

static void job_settings_need_not_fit_a_step(void **state)
{
    (void)state;
    sees(&(struct srun_gpus){ .per_task = 1, .of_job = true }, 7, 8, "all");
    sees(&(struct srun_gpus){ .given = false }, 0, 4, "all");
}

static void other_gres_are_not_counted(void **state)
{
    (void)state;
    uint32_t n = 9;
    assert_true(srun_parse_gpu_count("tmpdisk:10,gpu:a100:2", &n) && n == 2);
    assert_true(srun_parse_gpu_count("gres/gpu=3", &n) && n == 3);
    assert_true(srun_parse_gpu_count("GPU:2", &n) && n == 2);
    assert_true(srun_parse_gpu_count("gpu", &n) && n == 1);
    assert_true(srun_parse_gpu_count("gpu:0", &n) && n == 0);
    n = 9;
    assert_true(srun_parse_gpu_count("none", &n) && n == 0);
    assert_false(srun_parse_gpu_count("tmpdisk:10", &n));
    assert_int_equal(srun_count_gpus(FOUR), 4);
    assert_int_equal(srun_count_gpus("") + srun_count_gpus(NULL), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_task_gets_its_own_gpus),
        cmocka_unit_test(several_tasks_share_one_gpu),
        cmocka_unit_test(a_step_gets_the_requested_gpus),
        cmocka_unit_test(job_settings_need_not_fit_a_step),
        cmocka_unit_test(other_gres_are_not_counted),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
