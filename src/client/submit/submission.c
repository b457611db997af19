#include "client/submit/submission.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/strv.h"
#include "base/parse/text_file.h"
#include "client/submit/gpu_launcher.h"
#include "client/render/job_format.h"
#include "base/parse/shell_quote.h"
#include "client/submit/preflight.h"
#include "client/submit/command_check.h"
#include "slurm/options/sbatch.h"
#include "config/script_directives.h"

#define SCRIPT_MAX (256u * 1024u) /* it travels as one JSON string in a body of 1 MiB at most */

error_t submission_parse(struct submission *s, int key, char *arg, struct argp_state *state)
{
    if (job_option_set(&s->options, key, arg))
        return 0;
    if (key != ARGP_KEY_ARG)
        return ARGP_ERR_UNKNOWN;
    /* The first word that is no option ends the options: the rest is the command's own. */
    int at = state->next - 1;
    s->words = state->argv;
    s->command = state->argv + at;
    s->quoted = state->quoted && at >= state->quoted;
    state->next = state->argc;
    return 0;
}

/* The line up to where the command begins, as it was typed: "divvy submit --gpus 1". */
static char *typed_before(const struct session *session, const struct submission *s)
{
    AUTO(text) struct text t = TEXT_INIT;
    size_t n = s->words ? (size_t)(s->command - s->words) : 0;
    if (n && s->quoted)
        n--;
    text_addf(&t, "divvy %s", session->subcommand);
    if (n > 1)
        shell_quote_args(&t, s->words + 1, n - 1);
    return text_take(&t);
}

/* A first word that is no file here is a command, as `divvy run` has it; so is a program's path. */
static bool is_script(const char *path)
{
    char mark[4] = "";
    struct stat st;
    if (stat(path, &st) < 0 ? errno == ENOENT || errno == ENOTDIR : S_ISDIR(st.st_mode))
        return false;
    if (!strchr(path, '/') || !S_ISREG(st.st_mode))
        return true;
    auto_close int fd = open(path, O_RDONLY | O_CLOEXEC);
    return fd < 0 || read(fd, mark, sizeof mark) != sizeof mark || memcmp(mark, "\177ELF", 4) != 0;
}

static int read_script(const char *path, const char *before, char **ret_text, size_t *ret_len,
                       struct err *e)
{
    int r = text_file_read(AT_FDCWD, path, SCRIPT_MAX, ret_text, ret_len, e);
    const char *here = strchr(path, '/') ? "" : "./";
    if (r == -EFBIG)
        return err_set(e, -EINVAL,
                       "%.200s is not a script of at most 256 KiB; submit it as a command: %s "
                       "-- %s%.200s",
                       path, before, here, path);
    if (r < 0)
        return err_set(e, -EINVAL, "cannot read the script %.200s: %s", path, strerror(-r));
    if (memchr(*ret_text, '\0', *ret_len)) {
        free(take_ptr(*ret_text));
        return err_set(e, -EINVAL,
                       "%.200s is a program, not a script; submit it as a command: %s -- %s%.200s",
                       path, before, here, path);
    }
    return 0;
}

/* What has no #! line is run by a program that has to be named. */
static int refuse_plain_text(char *const *command, const char *before, struct err *e)
{
    AUTO(text) struct text t = TEXT_INIT;
    const char *dot = strrchr(command[0], '.');
    bool python = dot && strcmp(dot, ".py") == 0;
    text_addf(&t, "%s -- %s", before, python ? "python3" : "bash");
    for (size_t i = 0; command[i]; i++)
        shell_quote_args(&t, command + i, 1);
    return err_set(e, -EINVAL, "%.200s has no #! line; name the program that runs it: %s",
                   command[0], t.buf);
}

static void tell_near(const char *path, const struct script_options *o, const char *mark)
{
    if (o->warning)
        subcommand_note("%s:%u: %s", path, o->warning_line, o->warning);
    if (o->near_line)
        subcommand_note(
            "%s:%u: this line is ignored; it has to begin with %s, in capital letters, and a "
            "plain blank",
            path, o->near_line, mark);
}

/* Options of the #DIVVY lines go below those of the command line. */
static int take_script_options(char *const *command, const char *before, const char *text,
                               size_t len, struct script_options *words, struct job_options *ret,
                               struct err *e)
{
    const char *path = command[0];
    int r = script_parse(path, text, len, words, e);
    if (r < 0)
        return r;
    if (!words->interpreter)
        return refuse_plain_text(command, before, e);
    tell_near(path, words, "#DIVVY");
    if (words->late_line)
        subcommand_note(
            "%s:%u: this #DIVVY line is ignored, because it comes after the first command", path,
            words->late_line);
    return job_options_parse_directives(path, words->argv, words->lines, words->count, ret, e);
}

/* Those of sbatch's own line in front of those of the script. */
static void put_first(struct script_options *found, const struct script_options *first)
{
    size_t n = first->count;
    ARRAY_ROOM(found->argv, found->alloc, found->count + n + 1);
    ARRAY_ROOM(found->lines, found->lines_alloc, found->count + n);
    memmove(found->argv + n, found->argv, found->count * sizeof *found->argv);
    memmove(found->lines + n, found->lines, found->count * sizeof *found->lines);
    for (size_t i = 0; i < n; i++) {
        found->argv[i] = text_dup(first->argv[i]);
        found->lines[i] = 0;
    }
    found->count += n;
    found->argv[found->count] = NULL;
}

/* What sbatch was told counts before #DIVVY lines, as what divvy submit was told. */
static void lift_options(struct job_options *from, struct job_options *ret)
{
    struct job_options told = JOB_OPTIONS_INIT;
    for (size_t k = 0; k < JOB_OPTION_SLOTS; k++) {
        struct job_option_value *v = &from->values[k];
        if (!v->words || v->line)
            continue;
        v->file = NULL;
        told.values[k] = *v;
    }
    job_options_merge(ret, &told);
}

/* Those of #SBATCH lines go below #DIVVY lines. */
static int take_sbatch_options(const char *path, const char *text, size_t len, bool own_gpu,
                               const struct script_options *first, struct script_options *ours,
                               struct job_options *ret, struct err *e)
{
    AUTO(script_options) struct script_options found = SCRIPT_OPTIONS_INIT;
    auto_free char *note = NULL;
    int r = script_parse_sbatch(path, text, len, &found, e);
    if (r == 0 && first)
        put_first(&found, first);
    if (r == 0)
        r = sbatch_translate(path, &found, own_gpu, ours, &note, e);
    if (r == 0 && first)
        r = sbatch_check_names(path, &found, e);
    if (r == 0 && note)
        subcommand_note("%s", note);
    if (r == 0)
        tell_near(path, &found, "#SBATCH");
    if (r == 0 && found.late_line)
        subcommand_note(
            "%s:%u: this #SBATCH line is ignored, because it comes after the first command", path,
            found.late_line);
    return r < 0 ? r
                 : job_options_parse_directives(path, ours->argv, ours->lines, ours->count, ret, e);
}

static int check_directory(const char *cwd, struct err *e)
{
    struct stat st;
    if (stat(cwd, &st) < 0)
        return err_set(e, -EINVAL, "--chdir: cannot use %.200s: %s", cwd, strerror(errno));
    if (!S_ISDIR(st.st_mode))
        return err_set(e, -EINVAL, "--chdir: %.200s is not a directory", cwd);
    return 0;
}

static bool has_user(const char *words)
{
    return words && strstr(words, "%u");
}

/* May one of its files have %u in its name? A script may say it in an option of its own. */
static bool names_caller(const struct submission *s, const char *script)
{
    return has_user(s->options.values[OPT_OUTPUT].words) ||
           has_user(s->options.values[OPT_ERROR].words) || has_user(script);
}

/*
 * Seen now, rather than hours later when the job begins. What an earlier job is
 * to make, a name that depends on the job, and what only root may not look into
 * (a home on NFS) are left to that moment.
 */
static int check_output(const struct job_spec *s, const char *output, struct err *e)
{
    struct stat st;
    const char *slash = output ? strrchr(output, '/') : NULL;
    if (!slash || slash == output || s->dependency || memchr(output, '%', (size_t)(slash - output)))
        return 0;
    auto_free char *named = text_fmt("%.*s", (int)(slash - output), output);
    auto_free char *path = named[0] == '/' ? text_dup(named) : text_fmt("%s/%s", s->cwd, named);
    if (stat(path, &st) < 0 && (errno == ENOENT || errno == ENOTDIR))
        return err_set(e, -EINVAL,
                       "the output %.200s cannot be written: there is no folder %.200s; make it "
                       "first: mkdir -p %.200s",
                       output, path, path);
    if (stat(path, &st) == 0 && !S_ISDIR(st.st_mode))
        return err_set(e, -EINVAL, "the output %.200s cannot be written: %.200s is not a folder",
                       output, path);
    return 0;
}

static int check_paths(const struct submission *s, const struct job_spec *spec, struct err *e)
{
    int r = s->options.values[OPT_CHDIR].words ? check_directory(spec->cwd, e) : 0;
    if (r == 0)
        r = check_output(spec, spec->output, e);
    return r < 0 ? r : check_output(spec, spec->error, e);
}

/* The text of a script that is run by its name, or by a shell; NULL: it is none. */
static char *script_of(const struct job_spec *s)
{
    size_t at = gpu_launcher_is_shell(s->argv[0]) && s->argv[1] ? 1 : 0;
    auto_free char *path =
        s->argv[at][0] == '/' ? text_dup(s->argv[at]) : text_fmt("%s/%s", s->cwd, s->argv[at]);
    char *text = NULL;
    size_t len = 0;
    struct stat st;
    if (stat(path, &st) < 0 || !S_ISREG(st.st_mode) ||
        file_read(AT_FDCWD, path, SCRIPT_MAX, &text, &len, NULL) < 0)
        return NULL;
    if (at || text_starts(text, "#!"))
        return text;
    free(text);
    return NULL;
}

/* Told before it has waited for all of them, and then fails. */
static void warn_of_slices(const struct job_spec *s)
{
    const struct request *r = &s->request;
    if ((r->kind != REQUEST_SLICES && r->kind != REQUEST_BY_SIZE) || r->count < 2)
        return;
    const char *launcher =
        s->script ? gpu_launcher_in_script(s->script) : gpu_launcher_in_argv(s->argv);
    auto_free char *text = launcher || s->script ? NULL : script_of(s);
    if (text)
        launcher = gpu_launcher_in_script(text);
    if (launcher)
        subcommand_note(
            "%s cannot train on %u slices together: NCCL does not join slices; ask for one "
            "larger slice, or for whole cards (--gpus 2)",
            launcher, r->count);
}

/* The program that hands over mails, which is seldom on the PATH. */
static bool has_sendmail(const char *cwd)
{
    static const char *const places[] = { "/usr/sbin/sendmail", "/usr/lib/sendmail",
                                          "/usr/bin/sendmail" };
    for (size_t i = 0; i < sizeof places / sizeof *places; i++)
        if (access(places[i], X_OK) == 0)
            return true;
    return command_in_path("sendmail", cwd, environ);
}

static int make_spec(const struct session *session, const struct submission *s, const char *script,
                     bool attached, struct job_spec *ret, struct err *e)
{
    auto_free char *cwd = getcwd(NULL, 0);
    auto_free char *left_out = NULL;
    char host[HOST_NAME_MAX + 1] = "localhost";
    (void)gethostname(host, sizeof host - 1); /* cut, or as above */
    if (!cwd)
        return err_set(e, -EINVAL, "the working directory is gone: %s; change to another one",
                       strerror(errno));
    struct submit_context where = { .cwd = cwd,
                                    .environ_ = environ,
                                    .command = s->command,
                                    .script = script,
                                    .attached = attached,
                                    .no_mail = s->options.values[OPT_MAIL_TYPE].words &&
                                               !has_sendmail(cwd),
                                    .user = names_caller(s, script) ? session->caller_name() : NULL,
                                    .host = host,
                                    .now_wall_us = clock_now().wall_us,
                                    .account_hint = getenv("DIVVY_ACCOUNT") };
    int r = job_options_to_spec(&s->options, &where, ret, &left_out, e);
    if (r < 0)
        return r;
    if (where.no_mail && !s->quiet)
        subcommand_note(
            "--mail-type: no mail will be sent, because this server has no sendmail; %s--on-end "
            "COMMAND can tell you in another way",
            strcmp(subcommand_message_prefix, "sbatch") == 0 ? "in a script, #DIVVY " : "");
    if (left_out && !s->quiet)
        subcommand_note("left out of the job's environment because they are not UTF-8: %s",
                        left_out);
    r = check_paths(s, ret, e);
    if (r == 0 && !s->quiet)
        warn_of_slices(ret);
    if (r < 0)
        job_spec_done(ret);
    return r;
}

/* Prints the warning, or adds it to s->warnings. */
static void warn(const struct submission *s, const char *text)
{
    if (s->warnings)
        strv_add(s->warnings, text);
    else if (!s->quiet)
        subcommand_note("%s", text);
}

/* The default name was the interpreter's in the first release, and is the script's now. */
static void warn_of_singleton(const struct submission *s, const struct job_spec *spec)
{
    if (spec->script || s->options.values[OPT_NAME].words || !spec->dependency ||
        !strstr(spec->dependency, "singleton"))
        return;
    auto_free char *text = text_fmt("singleton waits only for your jobs named '%s'; to run "
                                    "different commands in turn, give them the same --name",
                                    spec->name);
    warn(s, text);
}

/* -ENOENT or -EACCES: the job is certain to fail. */
static int check_program(const struct session *session, const struct submission *s,
                         const struct job_spec *spec, bool must_exist, struct err *e)
{
    auto_free char *before = typed_before(session, s);
    struct preflight p = { .before = before,
                           .must_exist = must_exist,
                           .follows_jobs = s->follows_jobs };
    struct err problem = ERR_INIT;
    int r = preflight_check(session, &p, spec, &problem);
    if (r > 0)
        warn(s, problem.text);
    return r < 0 ? err_set(e, r, "%s", problem.text) : 0;
}

/* In single quotes no shell has put it in, and none will. */
static void warn_of_variable(const struct session *session, const struct submission *s,
                             const struct job_spec *spec)
{
    AUTO(text) struct text t = TEXT_INIT;
    auto_free char *variable = spec->script ? NULL : command_unexpanded_variable(spec->argv);
    if (!variable || s->quiet)
        return;
    auto_free char *before = typed_before(session, s);
    shell_quote_bash_command(&t, spec->argv, NULL);
    subcommand_note(
        "the command gets the word %s as it is, because no shell runs it; for its value: "
        "%s -- %s",
        variable, before, t.buf);
}

int submission_make(const struct session *session, const struct submission *s, struct job_spec *ret,
                    struct err *e)
{
    int r = make_spec(session, s, NULL, false, ret, e);
    if (r < 0 || s->checked)
        return r;
    warn_of_singleton(s, ret);
    r = check_program(session, s, ret, false, e);
    if (r < 0)
        job_spec_done(ret);
    return r;
}

/* As a shell, and as the job itself would have ended. */
static int refuse_program(const struct session *session, const struct err *e)
{
    int status = subcommand_usage_error(session, "%s", e->text);
    return session->own_failure ? (e->code == -ENOENT ? 127 : 126) : status;
}

/* What a script brings; the job's options borrow words of it. */
struct script_job {
    char *text;
    struct script_options divvy, slurm;
    struct job_options below, lowest; /* of #DIVVY and of #SBATCH lines */
    int status;                       /* of the program that the call was handed over to */
};

static void script_job_done(struct script_job *j)
{
    free(j->text);
    script_options_done(&j->divvy);
    script_options_done(&j->slurm);
    job_options_done(&j->below);
    job_options_done(&j->lowest);
}

/* Its text, and what its lines say. 1: the whole call was handed over. */
static int take_script(const struct session *session, struct submission *s, struct script_job *ret,
                       struct err *e)
{
    auto_free char *before = typed_before(session, s);
    size_t len = 0;
    int r = 0;
    if (s->text)
        len = strlen(ret->text = text_dup(s->text));
    else
        r = read_script(s->command[0], before, &ret->text, &len, e);
    if (r == 0 && !session->caller_name && names_caller(s, ret->text)) {
        ret->status = session->hand_over(session); /* before anything was said */
        return 1;
    }
    if (r == 0)
        r = take_script_options(s->command, before, ret->text, len, &ret->divvy, &ret->below, e);
    if (r == 0)
        r = take_sbatch_options(s->command[0], ret->text, len,
                                job_options_request_gpu(&s->options) ||
                                    job_options_request_gpu(&ret->below),
                                s->slurm, &ret->slurm, &ret->lowest, e);
    if (r == 0 && s->slurm)
        lift_options(&ret->lowest, &s->options);
    job_options_merge(&s->options, &ret->below);
    job_options_merge(&s->options, &ret->lowest);
    if (s->slurm && !s->options.values[OPT_OUTPUT].words)
        s->options.values[OPT_OUTPUT].words =
            s->options.values[OPT_ARRAY].words ? "slurm-%A_%a.out" : "slurm-%j.out";
    return r;
}

int submission_spec(const struct session *session, struct submission *s, bool may_be_script,
                    struct job_spec *ret)
{
    AUTO(script_job) struct script_job script = { .text = NULL };
    struct err e = ERR_INIT;
    int r = 0;
    if (!s->command)
        return subcommand_usage_error(session, "which command? divvy %s -- ./train.sh%s",
                                      session->subcommand,
                                      may_be_script ? ", or a script: divvy submit train.sh" : "");
    if (!session->caller_name && names_caller(s, NULL))
        return session->hand_over(session);
    bool unmarked = may_be_script && !s->quoted;
    if (unmarked && (s->text || is_script(s->command[0])))
        r = take_script(session, s, &script, &e);
    if (r > 0)
        return script.status;
    if (r == 0)
        r = make_spec(session, s, script.text, !may_be_script, ret, &e);
    if (r == 0)
        warn_of_singleton(s, ret);
    job_options_done(&s->options); /* the job has copies */
    if (r < 0)
        return subcommand_usage_error(session, "%s", e.text);
    r = check_program(session, s, ret, unmarked, &e);
    if (r < 0)
        return refuse_program(session, &e);
    warn_of_variable(session, s, ret);
    return STATUS_OK;
}

int submission_send(const struct session *session, struct client *c, const struct job_spec *spec,
                    struct client_submitted *ret)
{
    struct err e = ERR_INIT;
    if (client_submit(c, spec, ret, &e) < 0)
        return subcommand_fail(session, &e);
    if (ret->note)
        subcommand_note("%s", ret->note);
    return STATUS_OK;
}

void submission_warn_no_gpu(const struct job_spec *spec, uint64_t id)
{
    AUTO(text) struct text t = TEXT_INIT;
    if (spec->request.kind != REQUEST_NOTHING || !job_seems_to_need_gpu(spec->argv, spec->script))
        return;
    job_format_no_gpu_hint(&t, id);
    subcommand_note("%s", t.buf);
}

void submission_report_end(const struct job_view *v)
{
    AUTO(text) struct text limit = TEXT_INIT;
    AUTO(text) struct text words = TEXT_INIT;
    switch (v->state) {
    case JOB_COMPLETED:
        return;
    case JOB_TIMEOUT:
        text_add_limit(&limit, v->limit_us);
        subcommand_note("#%" PRIu64 " reached its time limit of %s; --time asks for more", v->id,
                        limit.buf);
        return;
    case JOB_OOM:
        job_format_end(&words, v);
        subcommand_note("%s", words.buf);
        return;
    default:
        if (v->reason && text_starts(v->reason, job_state_name(v->state))) /* "cancelled by bob" */
            subcommand_note("#%" PRIu64 " was %s", v->id, v->reason);
        else if (v->reason)
            subcommand_note("#%" PRIu64 " %s: %s", v->id, job_state_name(v->state), v->reason);
        else if (v->exit.text[0])
            subcommand_note("#%" PRIu64 " %s: %s", v->id, job_state_name(v->state), v->exit.text);
        else if (v->state != JOB_FAILED)
            subcommand_note("#%" PRIu64 " %s", v->id, job_state_name(v->state));
    }
}
