#include "supervise/container/docker_workdir.h"

#include <fcntl.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/parse/json_fields.h"
#include "base/subprocess.h"
#include "supervise/container/docker.h"
#include "supervise/container/user_path.h"

#define WORKDIR "--workdir="
#define ENTRYPOINT "--entrypoint="
#define MARK "entrypoint="

/* Docker takes the last one. NULL: there is none. */
static const char *option_value(char *const *options, size_t count, const char *prefix)
{
    while (count--)
        if (text_starts(options[count], prefix))
            return options[count] + strlen(prefix);
    return NULL;
}

static bool add_image_entrypoint(const struct jobdir_spec *s, char *program, char ***words)
{
    AUTO(subprocess_result) struct subprocess_result end = SUBPROCESS_RESULT_INIT;
    char **env = docker_environment(s);
    char *const cmd[] = { program,
                          (char *)"image",
                          (char *)"inspect",
                          (char *)"--format=" MARK "{{json .Config}}",
                          s->job.container.image,
                          NULL };
    struct subprocess run = {
        .argv = cmd, .env = env, .keep_bytes = SUBPROCESS_OUTPUT_MAX, .tied = true
    };
    bool found = subprocess_run(&run, &end, NULL) == 0 && end.status == 0;
    strv_free(env);
    if (!found || end.output_len == SUBPROCESS_OUTPUT_MAX) /* its beginning may be missing */
        return false;
    const char *mark = strstr(end.output, MARK); /* warnings may surround it */
    auto_json json_t *config =
        mark ? json_loads(mark + strlen(MARK), JSON_DISABLE_EOF_CHECK, NULL) : NULL;
    const json_t *list = json_object_get(config, "Entrypoint");
    for (size_t i = 0; i < json_array_size(list); i++)
        if (json_is_string(json_array_get(list, i)))
            strv_add(words, json_string_value(json_array_get(list, i)));
    return true;
}

static void pull(const struct jobdir_spec *s, char *program)
{
    AUTO(subprocess_result) struct subprocess_result end = SUBPROCESS_RESULT_INIT;
    auto_close int null = open("/dev/null", O_WRONLY | O_CLOEXEC); /* for its progress */
    char **env = docker_environment(s);
    char *const cmd[] = { program, (char *)"pull", s->job.container.image, NULL };
    struct subprocess run = { .argv = cmd, .env = env, .stdout_fd = &null, .tied = true };
    (void)subprocess_run(&run, &end, NULL); /* `run` tries again, and reports the error */
    strv_free(env);
}

/* `chosen` is the value of --entrypoint, or NULL. False if the image cannot be inspected. */
static bool add_entrypoint(const struct jobdir_spec *s, char *program, const char *chosen,
                           char ***words)
{
    if (chosen && chosen[0])
        strv_add(words, chosen);
    if (chosen || add_image_entrypoint(s, program, words))
        return true;
    if (!s->docker.pull)
        return false;
    pull(s, program);
    return add_image_entrypoint(s, program, words);
}

void docker_workdir_enter_as_user(const struct jobdir_spec *s, char ***cmd)
{
    char **old = *cmd, **words = NULL;
    if (!text_same(old[1], "run"))
        return;
    size_t image = strv_count(old) - strv_count(s->job.argv) - 1;
    const char *dir = option_value(old, image, WORKDIR);
    if (!dir || !user_path_is_closed_to_root(dir))
        return;
    for (size_t i = 0; i < image; i++)
        if (!text_starts(old[i], WORKDIR) && !text_starts(old[i], ENTRYPOINT))
            strv_add(&words, old[i]);
    strv_add(&words, WORKDIR "/");
    strv_add(&words, ENTRYPOINT "/bin/sh");
    strv_add(&words, old[image]);
    strv_add(&words, "-c");
    strv_add(&words, "cd \"$0\" && exec \"$@\"");
    strv_add(&words, dir);
    if (!add_entrypoint(s, old[0], option_value(old, image, ENTRYPOINT), &words)) {
        strv_free(words);
        return;
    }
    for (char **word = old + image + 1; *word; word++)
        strv_add(&words, *word);
    strv_free(old);
    *cmd = words;
}
