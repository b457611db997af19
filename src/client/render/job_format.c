#include "client/render/job_format.h"

#include <inttypes.h>
#include <string.h>

#include "base/cleanup.h"
#include "core/messages/share_usage.h"

/* "#41 ", "#41_7 " */
static void add_number(struct text *t, const struct job_view *v)
{
    text_add(t, "#");
    job_view_add_id(t, v);
    text_add(t, " ");
}

void job_format_pending(struct text *t, const struct job_view *v)
{
    add_number(t, v);
    if (v->reason && text_starts(v->reason, "waits ")) /* it says so itself */
        text_add(t, v->reason);
    else
        text_addf(t, "waits%s%s", v->reason ? ": " : "", v->reason ? v->reason : "");
}

static void add_time_limit(struct text *t, const struct job_view *v)
{
    text_add(t, "was ended by its time limit");
    if (v->limit_us) {
        text_add(t, " of ");
        text_add_limit(t, v->limit_us);
    }
}

/* Why it was cancelled, preempted or lost is its reason; else the supervisor's text. */
static void add_reason(struct text *t, const struct job_view *v)
{
    const char *word = job_state_name(v->state);
    const char *why = v->reason ? v->reason : v->exit.text;
    if (text_starts(why, word)) /* "cancelled by bob" */
        text_addf(t, "was %s", why);
    else
        text_addf(t, "was %s%s%s", word, why[0] ? ": " : "", why);
}

void job_format_end(struct text *t, const struct job_view *v)
{
    const struct job_exit *x = &v->exit;
    const char *more = x->text[0] ? ": " : "";
    if (!job_state_ended(v->state) || v->state == JOB_COMPLETED)
        return;
    add_number(t, v);
    if (x->kind == EXIT_NOT_STARTED) {
        text_addf(t, "could not be started%s%s", more, x->text);
    } else if (v->state == JOB_TIMEOUT) {
        add_time_limit(t, v);
    } else if (v->state == JOB_OOM) {
        if (v->reason) /* of a card: how much it had, and was promised */
            text_addf(t, "was killed: %s", v->reason);
        else
            text_add(t, "exceeded its RAM limit and was killed; raise it with --mem");
    } else if (v->state != JOB_FAILED) {
        add_reason(t, v);
    } else {
        if (x->kind == EXIT_SIGNAL)
            text_addf(t, "was killed by signal %d (%s)", x->value, strsignal(x->value));
        else if (x->kind == EXIT_CODE)
            text_addf(t, "failed with exit status %d", x->value);
        else
            text_addf(t, "failed%s%s", more, x->text);
        text_addf(t, "%s%s", v->reason ? ": " : "", v->reason ? v->reason : "");
    }
}

bool job_format_share_usage(struct text *t, const struct job_view *v)
{
    if (!v->sharing || !v->place.count || v->share_used_bytes == SHARE_USED_UNKNOWN)
        return false;
    text_add(t, "has ");
    format_share_usage(t, v->share_used_bytes, v->place.items[0].mem_bytes);
    return true;
}

void job_format_status(struct text *t, const struct job_view *v)
{
    AUTO(text) struct text share = TEXT_INIT;
    static const char *const doing[JOB_STATES] = {
        [JOB_PENDING] = "waits",        [JOB_PREPARING] = "starts soon",
        [JOB_STARTING] = "is starting", [JOB_RUNNING] = "is running",
        [JOB_ENDING] = "is ending",     [JOB_COMPLETED] = "has completed"
    };
    if (!doing[v->state]) {
        job_format_end(t, v);
        return;
    }
    add_number(t, v);
    text_add(t, doing[v->state]);
    if (v->place.count && !job_state_ended(v->state)) {
        text_add(t, " on ");
        placement_add_text(t, &v->place);
        if (!v->reason && job_format_share_usage(&share, v))
            text_addf(t, " and %s", share.buf);
    }
    if (v->reason && !job_state_ended(v->state))
        text_addf(t, ": %s", v->reason);
}

void job_format_no_gpu_hint(struct text *t, uint64_t id)
{
    text_addf(t, "#%" PRIu64 " runs without a GPU; for one: --gpus 1 or --gpu-mem 18G", id);
}

/* ---- does it want a GPU? ---- */

#define NAME_END " \t\n;|&()<>\"'"

static bool is_one_of(const char *name, size_t len, const char *const *list)
{
    for (; *list; list++)
        if (strlen(*list) == len && strncmp(*list, name, len) == 0)
            return true;
    return false;
}

/* "/usr/bin/python3.11": by its last part, and any version of python. */
static bool wants_gpu(const char *word, size_t len)
{
    static const char *const names[] = { "torchrun",  "accelerate",   "deepspeed", "ipython",
                                         "ipython3",  "jupyter",      "vllm",      "colossalai",
                                         "composer",  "nvidia-smi",   "trtexec",   "ollama",
                                         "llama-cli", "llama-server", NULL };
    const char *slash = memrchr(word, '/', len);
    const char *name = slash ? slash + 1 : word;
    len -= (size_t)(name - word);
    if (len >= 6 && strncmp(name, "python", 6) == 0)
        return strspn(name + 6, "0123456789.") >= len - 6;
    return is_one_of(name, len, names);
}

/* Programs that run the one in their arguments. */
static bool passes_on(const char *word, size_t len)
{
    static const char *const names[] = { "env",      "time",  "nice",  "exec",   "srun",
                                         "mpirun",   "conda", "mamba", "uv",     "micromamba",
                                         "poetry",   "run",   "nohup", "stdbuf", "numactl",
                                         "xvfb-run", "do",    "then",  "else",   "if",
                                         "while",    "!",     NULL };
    const char *slash = memrchr(word, '/', len);
    const char *name = slash ? slash + 1 : word;
    return is_one_of(name, len - (size_t)(name - word), names);
}

/* The first program of a command, behind settings, options and programs that pass on. */
static bool command_wants_gpu(const char *p)
{
    bool passed = false; /* then options and their values may come first */
    while (*p && *p != '\n' && *p != '#') {
        size_t len = strcspn(p, NAME_END);
        if (len && wants_gpu(p, len))
            return true;
        if (len && passes_on(p, len))
            passed = true;
        else if (len && !passed && !memchr(p, '=', len))
            return false;
        p += len;
        if (!*p || strchr("\n;|&", *p))
            return false;
        p++;
    }
    return false;
}

static bool text_wants_gpu(const char *text)
{
    for (const char *p = text; *p; p += *p != '\0') {
        p += strspn(p, " \t\n;|&(");
        if (command_wants_gpu(p))
            return true;
        p += strcspn(p, *p == '#' ? "\n" : "\n;|&(");
    }
    return false;
}

static bool is_shell(const char *word)
{
    static const char *const names[] = { "sh", "bash", "zsh", "dash", "ksh", NULL };
    const char *slash = strrchr(word, '/');
    const char *name = slash ? slash + 1 : word;
    return is_one_of(name, strlen(name), names);
}

bool job_seems_to_need_gpu(char *const *argv, const char *script)
{
    AUTO(text) struct text line = TEXT_INIT;
    if (script) /* which may be one of Python's */
        return (text_starts(script, "#!") && command_wants_gpu(script + 2)) ||
               text_wants_gpu(script);
    for (size_t i = 0; argv[i]; i++) {
        if (i > 0 && is_shell(argv[i - 1]) && argv[i][0] == '-' && strchr(argv[i], 'c'))
            return argv[i + 1] && text_wants_gpu(argv[i + 1]);
        text_addf(&line, "%s%s", i ? " " : "", argv[i]);
    }
    return line.buf && command_wants_gpu(line.buf);
}
