/* `divvy wait`: waits for jobs and exits with their status. */
#include <inttypes.h>

#include "client/command/job_ids.h"
#include "client/command/option_rows.h"
#include "client/command/own_jobs.h"
#include "client/rpc/outage.h"
#include "client/rpc/single_request.h"
#include "client/submit/submission.h"

#define POLL_MAX_US (15 * CLOCK_SECOND) /* how soon a job that cannot start is reported */

struct wait_call {
    struct job_ids jobs;
    int64_t timeout_us;
    bool mine;
};

static const char doc[] = "Waits for jobs to end, and exits with the first nonzero status in "
                          "argument order.\vThe exit status is 124 if --timeout expires, and 125 "
                          "if Divvy itself fails. Waiting continues across a restart of divvyd.";

/* Says why the host keeps the job from starting, unless that is the cause in `reported`. */
static void report_failed_start(const struct job_view *v, struct text *reported)
{
    const json_t *first = json_array_get(json_object_get(v->json, "reason_facts"), 0);
    const char *cause = json_get_text_or_empty(first, "text");
    if (!text_same(json_get_text_or_empty(first, "code"), reason_code_name(REASON_START_FAILED)) ||
        text_same(cause, reported->buf))
        return;
    text_clear(reported);
    text_add(reported, cause);
    auto_free char *printable = text_dup(cause);
    text_make_printable(printable);
    subcommand_note("#%s could not start, and will be tried again: %s", job_label(&v->facts).text,
                    printable);
}

/* The timeout for client_wait that ends at this boot time; INT64_MAX gives none. */
static int64_t time_left_us(int64_t end_us)
{
    int64_t now_us = clock_now().boot_us;
    if (end_us == INT64_MAX)
        return -1;
    return end_us > now_us ? end_us - now_us : 0;
}

/* As client_wait until the job has ended, but looks at it meanwhile. `end_us` is a boot time. */
static int watch(struct client *c, uint64_t id, int64_t end_us, struct text *reported,
                 struct job_view *ret, struct err *e)
{
    struct outage outage = { 0 };
    if (client_has_backend(c)) /* Slurm does not retry starts, and each poll runs a program */
        return client_wait(c, id, CLIENT_UNTIL_ENDED, time_left_us(end_us), ret, e);
    for (int64_t step_us = 0;; step_us += step_us < POLL_MAX_US ? CLOCK_SECOND : 0) {
        int64_t left_us = time_left_us(end_us);
        bool last = left_us >= 0 && left_us <= step_us;
        int r = client_wait(c, id, CLIENT_UNTIL_ENDED, last ? left_us : step_us, ret, e);
        if (outage_should_retry(&outage, r) && !last)
            continue;
        if (r < 0)
            return r;
        report_failed_start(ret, reported);
        if (last || job_state_ended(ret->state))
            return 0;
        job_view_done(ret);
    }
}

static int wait_one(const struct session *s, struct client *c, uint64_t id, int64_t end_us,
                    struct text *reported)
{
    struct err e = ERR_INIT;
    struct job_view v = { .id = 0 };
    if (watch(c, id, end_us, reported, &v, &e) < 0)
        return subcommand_fail(s, &e);
    int status = 124;
    if (job_state_ended(v.state)) {
        submission_report_failure(&v);
        status =
            v.exit.kind == EXIT_NONE && v.state == JOB_CANCELLED ? 130 : job_exit_status(&v.exit);
    } else {
        subcommand_note("#%s is still %s", job_label(&v.facts).text, job_state_name(v.state));
    }
    if (s->json)
        (void)subcommand_print_json(v.json); /* the job's status takes precedence */
    job_view_done(&v);
    return status;
}

int subcommand_wait(struct session *s, int argc, char **argv)
{
    struct wait_call call = { .timeout_us = -1 };
    int status = STATUS_OK;
    s->own_failure = STATUS_DIVVY_FAILED;
    const struct option_row rows[] = {
        { "mine", 'm', NULL, "wait for all your batch jobs that have not ended",
          OPTION_FLAG(&call.mine), .aliases = { "me" } },
        { "sweep", 0, NULL, JOB_IDS_SWEEP_HELP, OPTION_FLAG(&call.jobs.sweep) },
        { "timeout", 'T', "TIME", "wait at most this long, as in 90s or 2h",
          OPTION_DURATION(&call.timeout_us) },
        { 0 },
    };
    struct option_syntax syntax = { rows, .max_args = OPTION_ANY_ARGS, .args = "ID...",
                                    .doc = doc };
    for (char **id = option_rows_parse(s, &syntax, argc, argv).values; *id; id++)
        job_ids_parse_arg(&call.jobs, *id);
    if (!call.jobs.count && !call.mine)
        subcommand_reject_args("which job? divvy wait 41, or --mine");
    if ((call.jobs.count || call.jobs.sweep) && call.mine)
        subcommand_reject_args("use either job IDs or --mine");
    AUTO_PTR(client_close) struct client *c = subcommand_connect(s, &status);
    AUTO(text) struct text reported = TEXT_INIT;
    int64_t end_us = call.timeout_us < 0 ? INT64_MAX : clock_now().boot_us + call.timeout_us;
    if (c)
        status = job_ids_expand_sweeps(s, c, SWEEP_ALL, &call.jobs);
    if (c && status == STATUS_OK)
        status = call.mine ? own_jobs_add_unfinished(s, c, &call.jobs)
                           : job_ids_resolve(s, c, true, &call.jobs);
    if (c && call.mine && status == STATUS_OK && s->screen.tty)
        subcommand_note("waiting for %zu job%s", call.jobs.count, call.jobs.count == 1 ? "" : "s");
    for (size_t i = 0; c && i < call.jobs.count; i++) {
        int one = wait_one(s, c, call.jobs.items[i].id, end_us, &reported);
        status = status == STATUS_OK ? one : status;
    }
    job_ids_done(&call.jobs);
    return status;
}
