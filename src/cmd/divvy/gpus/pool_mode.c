/* `divvy pool` and `divvy mode`: who may hand a card out, and what it may become. */
#include <string.h>

#include "cmd/divvy/gpus/pool_drain.h"
#include "cmd/divvy/gpus/gpu_inventory.h"
#include "client/render/gpus_view.h"
#include "client/render/table.h"

struct gpu_call {
    char *words[256];
    size_t count;
    bool when_free;
};

static const struct argp_option pool_options[] = {
    { "when-free", 'w', NULL, 0, "take no new jobs, and go when the running ones have ended", 1 },
    { 0 },
};

static error_t parse(int key, char *arg, struct argp_state *state)
{
    struct gpu_call *c = state->input;
    if (key == 'w') {
        c->when_free = true;
        return 0;
    }
    if (key != ARGP_KEY_ARG)
        return ARGP_ERR_UNKNOWN;
    if (c->count == sizeof c->words / sizeof *c->words)
        subcommand_reject_args("too many cards; 'all' means every one");
    c->words[c->count++] = arg;
    return 0;
}

static int show(const struct session *s, const struct inventory *inv)
{
    AUTO(table) struct table t = TABLE_INIT;
    AUTO(text) struct text out = TEXT_INIT;
    if (s->json) {
        auto_json json_t *j = json_object();
        for (size_t i = 0; i < inv->gpu_count; i++) {
            auto_free char *name = text_fmt("gpu%u", inv->gpus[i].gpu.ordinal);
            json_t *gpu = json_object();
            bool known = inv->gpus[i].owners_known;
            json_put_text(gpu, "pool", known ? gpu_pool_name(inv->gpus[i].pool) : NULL);
            json_put_text(gpu, "mode", known ? gpu_mode_name(inv->gpus[i].mode) : NULL);
            json_put(j, name, gpu);
        }
        return subcommand_print_json(j);
    }
    table_column(&t, "GPU", 0);
    table_column(&t, "CARD", TABLE_TRUNCATE);
    table_column(&t, "POOL", 0);
    table_column(&t, "MODE", 0);
    table_column(&t, "NOW", 0);
    for (size_t i = 0; i < inv->gpu_count; i++) {
        const struct inventory_gpu *c = &inv->gpus[i];
        table_cellf(&t, "gpu%u", c->gpu.ordinal);
        table_cell(&t, gpu_model_short_name(&c->gpu.gpu_model));
        /* Without a daemon nobody knows. */
        table_cell(&t, c->owners_known ? gpu_pool_name(c->pool) : "n/a");
        table_cell(&t, c->owners_known ? gpu_mode_name(c->mode) : "n/a");
        table_cell(&t, gpus_sharing_text(c));
    }
    table_draw(&t, &s->screen, &out);
    return subcommand_print(&out);
}

static int change_one(const struct session *s, struct client *c, uint32_t ordinal, bool is_pool,
                      const char *word)
{
    struct err e = ERR_INIT;
    auto_free char *note = NULL;
    if (client_set_gpu(c, ordinal, is_pool ? word : NULL, is_pool ? NULL : word, &note, &e) < 0)
        return subcommand_fail(s, &e);
    if (note)
        subcommand_note("gpu%u: %s", ordinal, note);
    return STATUS_OK;
}

static int change_all(const struct session *s, struct client *c, bool is_pool, const char *word)
{
    AUTO(inventory) struct inventory inv = { .gpus = NULL };
    struct err e = ERR_INIT;
    if (client_inventory(c, &inv, &e) < 0)
        return subcommand_fail(s, &e);
    int status = STATUS_OK;
    for (size_t i = 0; i < inv.gpu_count; i++) {
        int one = change_one(s, c, inv.gpus[i].gpu.ordinal, is_pool, word);
        status = status == STATUS_OK ? one : status;
    }
    return status;
}

/* "gpu0,gpu1" is two cards; "" is none, and not nothing to do. */
static bool are_gpus(const struct session *s, const char *gpus)
{
    auto_free char *copy = text_dup(gpus);
    char *save = NULL;
    char *w = strtok_r(copy, ",", &save);
    uint32_t ordinal = 0;
    bool good = strcmp(gpus, "all") == 0;
    if (!w)
        return gpu_index_parse(s, gpus, &ordinal);
    for (; w && !good; w = strtok_r(NULL, ",", &save))
        if (!gpu_index_parse(s, w, &ordinal))
            return false;
    return true;
}

/* Of a word that are_gpus. */
static int change_word(const struct session *s, struct client *c, const char *gpus, bool is_pool,
                       const char *word)
{
    auto_free char *copy = text_dup(gpus);
    char *save = NULL;
    int status = STATUS_OK;
    if (strcmp(gpus, "all") == 0)
        return change_all(s, c, is_pool, word);
    for (char *w = strtok_r(copy, ",", &save); w; w = strtok_r(NULL, ",", &save)) {
        uint32_t ordinal = 0;
        (void)gpu_index_parse(s, w, &ordinal); /* as it did before */
        int one = change_one(s, c, ordinal, is_pool, word);
        status = status == STATUS_OK ? one : status;
    }
    return status;
}

struct gpu_list {
    uint32_t *list;
    size_t count, alloc;
};

static void add_gpu(struct gpu_list *l, uint32_t ordinal)
{
    ARRAY_ROOM(l->list, l->alloc, l->count + 1);
    l->list[l->count++] = ordinal;
}

/* Of "gpu0,gpu1", which are_gpus, or "all". */
static int add_gpus(const struct session *s, struct client *c, const char *gpus,
                    struct gpu_list *ret)
{
    AUTO(inventory) struct inventory inv = { .gpus = NULL };
    auto_free char *copy = text_dup(gpus);
    char *save = NULL;
    struct err e = ERR_INIT;
    uint32_t ordinal = 0;
    bool all = strcmp(gpus, "all") == 0;
    if (all && client_inventory(c, &inv, &e) < 0)
        return subcommand_fail(s, &e);
    for (size_t i = 0; i < inv.gpu_count; i++)
        add_gpu(ret, inv.gpus[i].gpu.ordinal);
    for (char *w = all ? NULL : strtok_r(copy, ",", &save); w; w = strtok_r(NULL, ",", &save))
        if (gpu_index_parse(s, w, &ordinal))
            add_gpu(ret, ordinal);
    return STATUS_OK;
}

static int go_when_free(const struct session *s, struct client *c, const struct gpu_call *call,
                        const char *pool)
{
    struct gpu_list gpus = { .list = NULL };
    int status = STATUS_OK;
    for (size_t i = 0; status == STATUS_OK && i < call->count; i++)
        status = add_gpus(s, c, call->words[i], &gpus);
    if (status == STATUS_OK)
        status = pool_drain_and_move(s, c, gpus.list, gpus.count, pool);
    free(gpus.list);
    return status;
}

static bool is_word(bool is_pool, const char *word)
{
    enum gpu_pool pool;
    enum gpu_mode mode;
    return (is_pool ? gpu_pool_parse(word, &pool, NULL) : gpu_mode_parse(word, &mode, NULL)) >= 0;
}

static int check_word(const struct session *s, bool is_pool, const char *word)
{
    struct err e = ERR_INIT;
    enum gpu_pool pool;
    enum gpu_mode mode;
    int r = is_pool ? gpu_pool_parse(word, &pool, &e) : gpu_mode_parse(word, &mode, &e);
    return r < 0 ? subcommand_usage_error(s, "%s", e.text) : STATUS_OK;
}

static int show_now(const struct session *s)
{
    AUTO(inventory) struct inventory inv = { .gpus = NULL };
    int status = gpu_inventory_get(s, &inv);
    return status == STATUS_OK ? show(s, &inv) : status;
}

static int subcommand_gpu(struct session *s, int argc, char **argv, bool is_pool, const char *args,
                          const char *doc)
{
    struct gpu_call call = { .count = 0 };
    int status = STATUS_OK;
    struct subcommand_syntax words = {
        .options = is_pool ? pool_options : NULL, .parser = parse, .args = args, .doc = doc
    };
    subcommand_parse(s, &words, argc, argv, &call);
    if (!call.count)
        return show_now(s);
    if (call.count == 1 && is_word(is_pool, call.words[0]))
        return subcommand_usage_error(s, "which card? divvy %s gpu0 %s", s->subcommand,
                                      call.words[0]);
    if (call.count == 1)
        return subcommand_usage_error(
            s, "which %s? divvy %s %s %s", s->subcommand, s->subcommand, call.words[0],
            is_pool ? "queue|slurm|kubernetes|off" : "whole|slices|auto|shared");
    const char *word = call.words[--call.count];
    status = check_word(s, is_pool, word);
    for (size_t i = 0; status == STATUS_OK && i < call.count; i++)
        if (!are_gpus(s, call.words[i]))
            status = STATUS_USAGE;
    if (status != STATUS_OK)
        return status;
    AUTO_PTR(client_close) struct client *c = subcommand_connect(s, &status);
    if (c && call.when_free)
        status = go_when_free(s, c, &call, word);
    for (size_t i = 0; c && !call.when_free && i < call.count; i++) {
        int one = change_word(s, c, call.words[i], is_pool, word);
        status = status == STATUS_OK ? one : status;
    }
    /* People see that it worked; scripts have the status. */
    return status == STATUS_OK && s->screen.tty && !s->json ? show_now(s) : status;
}

int subcommand_pool(struct session *s, int argc, char **argv)
{
    return subcommand_gpu(
        s, argc, argv, true, "\nCARD... queue|slurm|kubernetes|off",
        "Who may give out a card: Divvy's queue, Slurm, Kubernetes, or nobody (off: "
        "watched, not touched). Without arguments: show it.\vFor operators. Running "
        "jobs stay; the change applies to the next one. With --when-free the card first "
        "empties, so that jobs of two schedulers never share it.\n\n"
        "  divvy pool gpu0,gpu1 queue\n  divvy pool gpu3 slurm --when-free\n  divvy pool all off");
}

int subcommand_mode(struct session *s, int argc, char **argv)
{
    return subcommand_gpu(
        s, argc, argv, false, "\nCARD... whole|slices|auto|shared",
        "What a card may become: whole, slices, auto (as jobs need it), or shared by "
        "several jobs. Without arguments: show it.\vFor operators. Only auto cards "
        "change their MIG mode for a job. They do so as soon as nobody uses them, "
        "unless another job will soon start there and needs them as they are "
        "(mode_hold).\n\nA shared card runs several jobs at the same time. Each gets "
        "the memory it asks for with --gpu-mem, and they take turns computing. They "
        "are not isolated from each other: one job's fault can end the others. With "
        "another mode it takes no new share, and changes when the last one has "
        "ended.\n\n"
        "  divvy mode gpu0 auto\n  divvy mode gpu2 shared");
}
