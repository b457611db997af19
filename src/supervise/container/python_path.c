#include "supervise/container/python_path.h"

#include <fcntl.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/parse/json_fields.h"
#include "base/strv.h"
#include "base/subprocess.h"
#include "host/jobdir/pytorch_hook.h"

#define VARIABLE "PYTHONPATH"
#define MARK "variables="

/* The runtime's program and global options are the first `words` of `cmd`. */
struct runtime {
    char *const *cmd;
    size_t words;
    char *const *env;
};

static bool has_option(const struct jobdir_spec *s, const char *prefix)
{
    for (char **a = s->job.container.args; a && *a; a++)
        if (text_starts(*a, prefix))
            return true;
    return false;
}

/* Then the image's value may not be the one that the container would get. */
static bool user_sets_path(const struct jobdir_spec *s)
{
    for (char **name = s->job.container.env; name && *name; name++)
        if (text_same(*name, VARIABLE))
            return true;
    return has_option(s, "--env-") || has_option(s, "--unsetenv");
}

static char **command_of(const struct runtime *r, const char *const *words)
{
    char **cmd = NULL;
    for (size_t i = 0; i < r->words; i++)
        strv_add(&cmd, r->cmd[i]);
    for (; *words; words++)
        strv_add(&cmd, *words);
    return cmd;
}

/* "" if the image has none, and NULL if it cannot be inspected. */
static char *read_image_path(const struct runtime *r, const char *image)
{
    static const char format[] = "--format=" MARK "{{json .Config.Env}}";
    AUTO(subprocess_result) struct subprocess_result end = SUBPROCESS_RESULT_INIT;
    char **cmd = command_of(r, (const char *[]){ "image", "inspect", format, image, NULL });
    struct subprocess run = { .argv = cmd,
                              .env = r->env,
                              .limit_us = CLOCK_MINUTE,
                              .keep_bytes = SUBPROCESS_OUTPUT_MAX,
                              .tied = true };
    bool answered = subprocess_run(&run, &end, NULL) == 0 && end.status == 0;
    strv_free(cmd);
    const char *list = answered ? strstr(end.output, MARK) : NULL; /* warnings may surround it */
    if (!list)
        return NULL;
    auto_json json_t *all = json_loads(list + strlen(MARK), JSON_DISABLE_EOF_CHECK, NULL);
    for (size_t i = 0; i < json_array_size(all); i++) {
        const char *one = json_string_value(json_array_get(all, i));
        if (one && text_starts(one, VARIABLE "="))
            return text_dup(one + strlen(VARIABLE "="));
    }
    return text_dup("");
}

/* Docker has pulled the image for the linker cache, if it may. */
static bool may_pull(const struct jobdir_spec *s)
{
    if (job_container_is_docker(&s->job.container))
        return false;
    return !has_option(s, "--pull") && !has_option(s, "--platform");
}

static void pull(const struct runtime *r, const char *image)
{
    AUTO(subprocess_result) struct subprocess_result end = SUBPROCESS_RESULT_INIT;
    auto_close int null = open("/dev/null", O_WRONLY | O_CLOEXEC); /* for the image's ID */
    char **cmd = command_of(r, (const char *[]){ "pull", image, NULL });
    struct subprocess run = {
        .argv = cmd, .env = r->env, .stdout_fd = &null, .shown = true, .tied = true
    };
    (void)subprocess_run(&run, &end, NULL); /* `run` tries again, with the user's options */
    strv_free(cmd);
}

static char *read_image_path_or_pull(const struct jobdir_spec *s, struct runtime *r)
{
    const char *image = s->job.container.image;
    char *path = read_image_path(r, image);
    if (path || !may_pull(s))
        return path;
    pull(r, image);
    return read_image_path(r, image);
}

void container_add_python_path(const struct jobdir_spec *s, char *const *env, char ***cmd)
{
    auto_free char *hook = pytorch_hook_directory(s);
    struct runtime r = { .cmd = *cmd, .words = 1, .env = env };
    while (r.cmd[r.words] && r.cmd[r.words][0] == '-')
        r.words++;
    if (!hook || !text_same(r.cmd[r.words], "run") || user_sets_path(s))
        return;
    auto_free char *own = read_image_path_or_pull(s, &r);
    if (!own)
        return;
    auto_free char *path = pytorch_hook_search_path(hook, own);
    /* It comes first, so that an option of the user replaces it. */
    auto_free char *option = text_fmt("--env=" VARIABLE "=%s", path);
    char **longer = command_of(&r, (const char *[]){ "run", option, NULL });
    for (char *const *word = r.cmd + r.words + 1; *word; word++)
        strv_add(&longer, *word);
    strv_free(*cmd);
    *cmd = longer;
}
