/* `divvy verify`: tests on this machine the guarantees that the manual gives for a job's GPU. */
#include <errno.h>
#include <string.h>
#include <time.h>

#include "client/command/option_rows.h"
#include "cmd/divvy/gpus/gpu_inventory.h"
#include "client/command/interrupt.h"
#include "cmd/divvy/verify/verify_all.h"
#include "cmd/divvy/verify/verify_filter.h"
#include "cmd/divvy/verify/verify_pause.h"
#include "cmd/divvy/verify/verify_record.h"
#include "cmd/divvy/verify/verify_report.h"
#include "cmd/divvy/verify/verify_return_to_service.h"
#include "cmd/divvy/verify/verify_run.h"

#define RETRY_S 2

static const char doc[] =
    "Test on this machine the guarantees that the manual gives for a job's GPU.\vRuns a job of a "
    "few seconds, as you, on every idle GPU and slice. Each runs a kernel and checks its result, "
    "which devices it sees, how much memory it gets, and which other devices it can open. These "
    "jobs have the lowest priority, do "
    "not start while another job waits for a GPU, and end as soon as one does. No GPU changes its "
    "MIG mode.\n\nExit status: 0 all that applies is proved, 16 a guarantee is broken, 17 not all "
    "could be proved.";

struct verify_call {
    bool wait, yes, first, shim, all;
    const char *record; /* the bundle to write, or NULL */
    const char *gpu;    /* for --first and --record; NULL: chosen automatically */
};

static size_t count_of(const struct verify_finding *all, int count, enum verify_result r)
{
    size_t n = 0;
    for (int i = 0; i < count; i++)
        n += all[i].result == r;
    return n;
}

/* With `wait`, retries for as long as other jobs are the only obstacle. */
static int try_all(const struct session *s, struct verify_client *v, bool wait,
                   struct verify_finding *all, struct err *e)
{
    bool reported = false;
    for (;;) {
        for (int i = 0; i < VERIFY_CHECK_COUNT; i++)
            verify_finding_clear_missed(&all[i]);
        int r = verify_run(v, VERIFY_ALL_GPUS, &interrupted, all, e);
        if (r != VERIFY_LATER || !wait || !count_of(all, VERIFY_CHECK_COUNT, VERIFY_NOT_PROVED))
            return r;
        if (!reported && !s->json)
            subcommand_note("other jobs use or wait for the GPUs; continuing when some are idle");
        reported = true;
        /* a signal ends the sleep */
        (void)nanosleep(&(struct timespec){ .tv_sec = RETRY_S }, NULL);
        if (interrupted)
            return VERIFY_INTERRUPTED;
    }
}

/* Lists one idle GPU of each model on which MIG has not been tested with this driver. */
static int find_untested(struct client *c, json_t **ret, struct err *e)
{
    auto_json json_t *now = NULL;
    int r = client_get(c, "/v1/maintenance", &now, e);
    *ret = r < 0 ? NULL : json_incref(json_object_get(now, "new"));
    return r;
}

/* The hint is only for root, who can act on it. */
static void report_untested(const struct session *s, struct client *c)
{
    auto_json json_t *gpus = NULL;
    if (s->json || geteuid() != 0 || find_untested(c, &gpus, NULL) < 0 || !json_array_size(gpus))
        return;
    subcommand_note("MIG is untested on this model (%s); to test it: divvy verify --all",
                    json_string_value(json_object_get(json_array_get(gpus, 0), "kind")));
}

static int verify(const struct session *s, struct client *c, const struct verify_call *call)
{
    struct err e = ERR_INIT;
    struct verify_client v;
    AUTO(verify_report) struct verify_report report = {};
    interrupt_catch();
    verify_client_init(&v, s, c);
    v.shim = call->shim;
    int r = try_all(s, &v, call->wait, report.findings, &e);
    report.has_filter = r >= 0 && verify_filter(c, &report.findings[VERIFY_OUTSIDE]);
    report.has_pause = r >= 0 && verify_pause(c, &report.findings[VERIFY_PAUSE]);
    int status = interrupted ? 128 + interrupted
                 : r < 0     ? subcommand_fail(s, &e)
                             : verify_report_print(s, &report);
    if (status == VERIFY_STATUS_NOT_PROVED && r == VERIFY_LATER)
        subcommand_note("to test the rest when GPUs are idle: divvy verify --wait");
    if (r >= 0 && !interrupted)
        report_untested(s, c);
    verify_client_done(&v);
    return status;
}

static bool answers_yes(void)
{
    char answer[16] = "";
    return fgets(answer, sizeof answer, stdin) && (answer[0] == 'y' || answer[0] == 'Y');
}

static bool confirm_question(const char *question)
{
    (void)fprintf(stderr, "%s [y/N] ", question);
    return answers_yes();
}

static bool confirm_partition(uint32_t gpu)
{
    if (isatty(STDIN_FILENO) != 1) {
        subcommand_note(
            "gpu%u would be partitioned, and there is no terminal for a prompt; confirm with --yes",
            gpu);
        return false;
    }
    (void)fprintf(
        stderr, "gpu%u accepts no jobs while it is partitioned and tested. Continue? [y/N] ", gpu);
    return answers_yes();
}

static int try_first(const struct session *s, struct client *c, const struct verify_call *call,
                     uint32_t gpu)
{
    return call->yes || confirm_partition(gpu) ? verify_first_partition(s, c, gpu) : STATUS_REFUSED;
}

static int try_untested(const struct session *s, struct client *c, const struct verify_call *call)
{
    struct err e = ERR_INIT;
    auto_json json_t *gpus = NULL;
    int status = STATUS_OK;
    if (find_untested(c, &gpus, &e) < 0)
        return subcommand_fail(s, &e);
    if (!json_array_size(gpus))
        subcommand_note("no idle GPU has an untested model or driver; to test one "
                        "again: divvy verify --first gpu0");
    for (size_t i = 0; i < json_array_size(gpus) && status == STATUS_OK; i++) {
        json_t *gpu = json_object_get(json_array_get(gpus, i), "gpu");
        status = try_first(s, c, call, (uint32_t)json_integer_value(gpu));
    }
    return status;
}

int subcommand_verify(struct session *s, int argc, char **argv)
{
    struct verify_call call = {};
    int status = STATUS_OK;
    uint32_t gpu = VERIFY_ALL_GPUS;
    const struct option_row rows[] = {
        { "all", 0, NULL,
          "test everything that applies on the idle GPUs (slices, two GPUs, the CUDA shim, MPS), "
          "restore them, and write a bundle to divvy-verify.tar or the file of --record (root, or "
          "the owner of a personal queue)",
          OPTION_FLAG(&call.all) },
        { "wait", 'w', NULL, "retry until no job waits for a GPU and everything can be tested",
          OPTION_FLAG(&call.wait) },
        { "shim", 0, NULL, "test the CUDA shim on a shared GPU even if it is not enabled",
          OPTION_FLAG(&call.shim) },
        { "first", 'f', NULL,
          "for a new GPU model or driver: partition an idle GPU, use all its slices at once, and "
          "remove them (operators); without GPU, one of each untested model",
          OPTION_FLAG(&call.first) },
        { "record", 0, "FILE",
          "create each MIG profile once on an idle GPU, and write a bundle with the driver's "
          "responses "
          "(root); without GPU, on one GPU of each model",
          OPTION_TEXT(&call.record) },
        { "yes", 'y', NULL, "--all, --first, --record: do not ask for confirmation",
          OPTION_FLAG(&call.yes) },
        { 0 },
    };
    struct option_syntax syntax = { rows, .max_args = 1, .args = "[GPU]", .doc = doc };
    call.gpu = option_rows_parse(s, &syntax, argc, argv).values[0];
    if (call.all && (call.first || call.wait || call.shim || call.gpu))
        return subcommand_usage_error(
            s, "--all cannot be combined with --first, --shim, --wait or a GPU");
    if (call.all && text_same(call.record, "-"))
        return subcommand_usage_error(s, "--all prints its results, so --record needs a file");
    if (call.record && (call.first || call.wait))
        return subcommand_usage_error(s, "--record cannot be combined with --first or --wait");
    if (call.shim && (call.first || call.record))
        return subcommand_usage_error(s, "--shim cannot be combined with --first or --record");
    if (call.gpu && !call.first && !call.record)
        return subcommand_usage_error(s, "a GPU can be specified only with --first or --record; "
                                         "otherwise all idle GPUs are tested");
    if (call.gpu && !gpu_index_parse(s, call.gpu, &gpu))
        return STATUS_USAGE;
    if (call.record && !call.all)
        return verify_record(
            s, &(struct record_request){ call.record, gpu, call.yes ? NULL : confirm_partition });
    AUTO_PTR(client_close) struct client *c = subcommand_connect(s, &status);
    if (!c)
        return status;
    if (call.all)
        return verify_all(s, c, call.record,
                          call.yes || isatty(STDIN_FILENO) != 1 ? NULL : confirm_question);
    if (!call.first)
        return verify(s, c, &call);
    return call.gpu ? try_first(s, c, &call, gpu) : try_untested(s, c, &call);
}
