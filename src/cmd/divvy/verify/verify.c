/* `divvy verify`: does this machine keep what the manual promises about a job's GPU? */
#include <errno.h>
#include <string.h>
#include <time.h>

#include "cmd/divvy/gpus/gpu_inventory.h"
#include "client/command/interrupt.h"
#include "client/render/table.h"
#include "cmd/divvy/verify/verify_record.h"
#include "cmd/divvy/verify/verify_maintenance.h"
#include "cmd/divvy/verify/verify_run.h"

#define AGAIN_S 2

enum { KEY_RECORD = 0x200, KEY_ROOT_ABBREVIATION };

static const char doc[] =
    "Proves on this machine what the manual promises about a job's GPU.\vIt runs jobs of a few "
    "seconds, as you, on every card and slice that is idle: each looks what it sees, how much "
    "memory it gets and what else it can open. They go after all other jobs, do not begin while "
    "somebody waits for a card, and end as soon as somebody does. No card changes its MIG mode.\n\n"
    "Exit status: 0 all is proved, 16 a promise is broken, 17 not all could be proved.";

static const struct argp_option options[] = {
    { "wait", 'w', NULL, 0, "try again until nobody waits for a card, and all could be tried", 1 },
    { "first", 'f', NULL, 0,
      "for a new kind of card or a new driver: cut an idle card into slices, use all of them at "
      "once, and clear it again (operators); without CARD, one of each untested model",
      1 },
    { "record", KEY_RECORD, "FILE", 0,
      "create each MIG profile once on an idle GPU, and write a bundle with the driver's responses "
      "(root); without CARD, on one GPU of each model",
      1 },
    { "r", KEY_ROOT_ABBREVIATION, "DIR", OPTION_HIDDEN, NULL,
      1 }, /* released as short for --root */
    { "yes", 'y', NULL, 0, "--first, --record: do not ask", 1 },
    { 0 },
};

struct verify_call {
    struct session *session;
    bool wait, yes, first;
    const char *record; /* the bundle to write, or NULL */
    const char *gpu;    /* for `first`; NULL: those that are new here */
};

static error_t parse(int key, char *arg, struct argp_state *state)
{
    struct verify_call *c = state->input;
    switch (key) {
    case 'w':
        c->wait = true;
        return 0;
    case 'f':
        c->first = true;
        return 0;
    case 'y':
        c->yes = true;
        return 0;
    case KEY_RECORD:
        c->record = arg;
        return 0;
    case KEY_ROOT_ABBREVIATION:
        free(c->session->root);
        c->session->root = text_dup(arg);
        return 0;
    case ARGP_KEY_ARG:
        if (c->gpu)
            subcommand_reject_args("one card at a time");
        c->gpu = arg;
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

static size_t count_of(const struct verify_finding *all, enum verify_result r)
{
    size_t n = 0;
    for (int i = 0; i < VERIFY_CHECK_COUNT; i++)
        n += all[i].result == r;
    return n;
}

static int show_json(const struct verify_finding *all)
{
    auto_json json_t *j = json_object();
    json_t *list = json_array();
    json_put(j, "promises", list);
    for (int i = 0; i < VERIFY_CHECK_COUNT; i++) {
        const struct verify_check_info *w = verify_check_info((enum verify_check)i);
        AUTO(text) struct text seen = TEXT_INIT;
        json_t *one = json_object();
        verify_finding_add_text(&seen, &all[i]);
        json_put_text(one, "id", w->id);
        json_put_text(one, "promise", w->promise);
        json_put_text(one, "page", w->page);
        json_put_text(one, "result", verify_result_text(all[i].result));
        json_put_text(one, "seen", seen.buf);
        json_put(one, "parts", json_strv(all[i].parts));
        json_put(one, "broken", json_strv(all[i].broken));
        json_put(one, "not_proved", json_strv(all[i].missed));
        json_add(list, one);
    }
    return subcommand_print_json(j);
}

static int show(const struct session *s, const struct verify_finding *all)
{
    AUTO(table) struct table t = TABLE_INIT;
    AUTO(text) struct text out = TEXT_INIT;
    if (s->json)
        return show_json(all);
    table_column(&t, "PROMISE", 0);
    table_column(&t, "A JOB ON A GPU", 0);
    table_column(&t, "PAGE", 0);
    table_column(&t, "RESULT", 0);
    table_column(&t, "SEEN", TABLE_BELOW);
    for (int i = 0; i < VERIFY_CHECK_COUNT; i++) {
        const struct verify_check_info *w = verify_check_info((enum verify_check)i);
        enum verify_result r = all[i].result;
        AUTO(text) struct text seen = TEXT_INIT;
        verify_finding_add_text(&seen, &all[i]);
        table_cell(&t, w->id);
        table_cell(&t, w->promise);
        table_cell(&t, strrchr(w->page, '/') + 1);
        table_cell(&t, verify_result_text(r));
        table_set_colour(&t, r == VERIFY_PROVED   ? COLOUR_GOOD
                             : r == VERIFY_BROKEN ? COLOUR_BAD
                                                  : COLOUR_WAIT);
        table_cell(&t, seen.buf);
    }
    table_draw(&t, &s->screen, &out);
    return subcommand_print(&out);
}

/* Again and again, as long as only others were in the way. */
static int try_all(const struct session *s, struct verify_client *v, bool wait,
                   struct verify_finding *all, struct err *e)
{
    bool told = false;
    for (;;) {
        for (int i = 0; i < VERIFY_CHECK_COUNT; i++)
            verify_finding_clear_missed(&all[i]);
        int r = verify_run(v, VERIFY_ALL_GPUS, &interrupted, all, e);
        if (r != VERIFY_LATER || !wait || !count_of(all, VERIFY_NOT_PROVED))
            return r;
        if (!told && !s->json)
            subcommand_note(
                "others use the cards or wait for them; this goes on when some are idle");
        told = true;
        (void)nanosleep(&(struct timespec){ .tv_sec = AGAIN_S }, NULL); /* a signal ends it */
        if (interrupted)
            return VERIFY_INTERRUPTED;
    }
}

/* Idle cards of kinds that nobody has cut here with this driver, one of each. */
static int find_new(struct client *c, json_t **ret, struct err *e)
{
    auto_json json_t *now = NULL;
    int r = client_get(c, "/v1/maintenance", &now, e);
    *ret = r < 0 ? NULL : json_incref(json_object_get(now, "new"));
    return r;
}

/* To who may do something about it. */
static void tell_new(const struct session *s, struct client *c)
{
    auto_json json_t *gpus = NULL;
    if (s->json || geteuid() != 0 || find_new(c, &gpus, NULL) < 0 || !json_array_size(gpus))
        return;
    subcommand_note("MIG is untested on this model (%s); to test it: divvy verify --first",
                    json_string_value(json_object_get(json_array_get(gpus, 0), "kind")));
}

static int verify(const struct session *s, struct client *c, const struct verify_call *call)
{
    struct err e = ERR_INIT;
    struct verify_client v;
    struct verify_finding all[VERIFY_CHECK_COUNT] = { { .result = VERIFY_NOT_PROVED } };
    interrupt_catch();
    verify_client_init(&v, s, c);
    int r = try_all(s, &v, call->wait, all, &e);
    int status = interrupted ? 128 + interrupted : r < 0 ? subcommand_fail(s, &e) : show(s, all);
    if (status == STATUS_OK && count_of(all, VERIFY_BROKEN))
        status = VERIFY_STATUS_BROKEN;
    else if (status == STATUS_OK && count_of(all, VERIFY_NOT_PROVED))
        status = VERIFY_STATUS_NOT_PROVED;
    if (status == VERIFY_STATUS_NOT_PROVED && r == VERIFY_LATER)
        subcommand_note("to try the rest when cards are idle: divvy verify --wait");
    if (r >= 0 && !interrupted)
        tell_new(s, c);
    for (int i = 0; i < VERIFY_CHECK_COUNT; i++)
        verify_finding_done(&all[i]);
    verify_client_done(&v);
    return status;
}

static bool said_yes(uint32_t gpu)
{
    char answer[16] = "";
    if (isatty(STDIN_FILENO) != 1) {
        subcommand_note(
            "gpu%u would be cut into slices, and there is no terminal to ask at; to agree: "
            "--yes",
            gpu);
        return false;
    }
    (void)fprintf(stderr, "gpu%u takes no jobs while it is cut, tried and cleared. Go on? [y/N] ",
                  gpu);
    return fgets(answer, sizeof answer, stdin) && (answer[0] == 'y' || answer[0] == 'Y');
}

static int try_first(const struct session *s, struct client *c, const struct verify_call *call,
                     uint32_t gpu)
{
    return call->yes || said_yes(gpu) ? verify_first_partition(s, c, gpu) : STATUS_REFUSED;
}

static int try_new(const struct session *s, struct client *c, const struct verify_call *call)
{
    struct err e = ERR_INIT;
    auto_json json_t *gpus = NULL;
    int status = STATUS_OK;
    if (find_new(c, &gpus, &e) < 0)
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
    struct verify_call call = { .session = s };
    struct subcommand_syntax words = {
        .options = options, .parser = parse, .args = "[CARD]", .doc = doc
    };
    int status = STATUS_OK;
    uint32_t gpu = VERIFY_ALL_GPUS;
    subcommand_parse(s, &words, argc, argv, &call);
    if (call.record && (call.first || call.wait))
        return subcommand_usage_error(s, "--record cannot be combined with --first or --wait");
    if (call.gpu && !call.first && !call.record)
        return subcommand_usage_error(
            s, "a card goes with --first or --record; else all that are idle are tried");
    if (call.gpu && !gpu_index_parse(s, call.gpu, &gpu))
        return STATUS_USAGE;
    if (call.record)
        return verify_record(
            s, &(struct record_request){ call.record, gpu, call.yes ? NULL : said_yes });
    AUTO_PTR(client_close) struct client *c = subcommand_connect(s, &status);
    if (!c)
        return status;
    if (!call.first)
        return verify(s, c, &call);
    return call.gpu ? try_first(s, c, &call, gpu) : try_new(s, c, &call);
}
