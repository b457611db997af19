/* Runs the commands of a mig-parted hooks file. */
#include <string.h>

#include "base/environment.h"
#include "base/subprocess.h"
#include "base/strv.h"
#include "cmd/divvy/layout/mig_parted.h"

#define OUTPUT_BYTES 4096 /* output kept for the error message */

static const char *bool_text(bool b)
{
    return b ? "true" : "false";
}

static void add_ours(char ***envs, const struct mig_parted_args *c)
{
    environment_add(envs, "MIG_PARTED_HOOKS_FILE", c->hooks_file);
    environment_add(envs, "MIG_PARTED_MODE_CHANGE_ONLY", bool_text(c->mode_only));
    if (strcmp(c->subcommand, "restore") == 0) {
        environment_add(envs, "MIG_PARTED_CHECKPOINT_FILE", c->checkpoint_file);
        return;
    }
    environment_add(envs, "MIG_PARTED_CONFIG_FILE", c->config_file);
    environment_add(envs, "MIG_PARTED_SELECTED_CONFIG", c->selected_config);
    environment_add(envs, "MIG_PARTED_SKIP_RESET", bool_text(c->skip_reset));
}

/* Our variables override the file's. Nothing is inherited, not even PATH. */
static char **environment_of(const struct mig_hook *h, const struct mig_parted_args *c)
{
    char **envs = NULL;
    add_ours(&envs, c);
    for (size_t i = 0; i < h->envs.count; i++)
        if (!environment_has(envs, h->envs.words[i]))
            strv_add(&envs, h->envs.words[i]);
    return envs;
}

/* Background processes that the hook starts keep running. */
static int run_one(const struct mig_hook *h, const struct mig_parted_args *c, struct err *e)
{
    AUTO(subprocess_result) struct subprocess_result end = SUBPROCESS_RESULT_INIT;
    char **argv = NULL;
    strv_add(&argv, h->command);
    for (size_t i = 0; i < h->args.count; i++)
        strv_add(&argv, h->args.words[i]);
    char **envs = environment_of(h, c);
    struct subprocess run = { .argv = argv,
                              .env = envs,
                              .dir = h->workdir && h->workdir[0] ? h->workdir : NULL,
                              .keep_bytes = OUTPUT_BYTES,
                              .shown = c->debug,
                              .tied = true };
    int code = subprocess_run(&run, &end, e);
    strv_free(argv);
    strv_free(envs);
    return code < 0 ? code : subprocess_check_result(&end, h->command, e);
}

int mig_parted_run_hooks(const struct mig_hooks *hooks, enum mig_hook_point p,
                         const struct mig_parted_args *c, struct err *e)
{
    int code = 0;
    for (size_t i = 0; code == 0 && i < hooks->count[p]; i++)
        code = run_one(&hooks->list[p][i], c, e);
    return code < 0 ? err_wrap(e, code, "hook %s", mig_hook_name(p)) : 0;
}
