#include "cmd/divvy/verify/verify_maintenance.h"

#include <errno.h>
#include <string.h>

#include "client/command/interrupt.h"
#include "cmd/divvy/layout/layout.h"
#include "cmd/divvy/verify/verify_run.h"
#include "core/proto/maintenance_request.h"

/* What speaks against giving it to jobs; false: nothing does. */
static bool find_fault(const struct verify_finding *all, struct text *ret)
{
    for (int i = 0; i < VERIFY_CHECK_COUNT; i++)
        if (all[i].result == VERIFY_BROKEN) {
            text_add(ret, ret->len ? "; " : "");
            verify_finding_add_text(ret, &all[i]);
        }
    /* A card of which nothing can be seen is not known to work. */
    if (!ret->len && all[VERIFY_VISIBLE_DEVICES].result != VERIFY_PROVED) {
        text_add(ret, "it could not be tried: ");
        verify_finding_add_text(ret, &all[VERIFY_VISIBLE_DEVICES]);
    }
    return ret->len > 0;
}

static int refuse(struct client *c, uint32_t gpu, const char *why, struct err *e)
{
    char fits[MAINTENANCE_REASON_MAX + 1];
    auto_json json_t *body = json_object();
    auto_json json_t *answer = NULL;
    text_fit(fits, sizeof fits, why);
    json_put_text(body, "action", "refuse");
    json_put(body, "gpus", json_pack("[i]", (int)gpu));
    json_put_text(body, "reason", fits);
    return client_post(c, "/v1/maintenance", body, &answer, e);
}

/* Its kind is not new here any more. */
static int pass(struct client *c, uint32_t gpu, struct err *e)
{
    auto_json json_t *body = json_object();
    auto_json json_t *answer = NULL;
    json_put_text(body, "action", "pass");
    json_put(body, "gpus", json_pack("[i]", (int)gpu));
    return client_post(c, "/v1/maintenance", body, &answer, e);
}

/* 1: it is back; 0: it stays out. */
static int return_one(struct verify_client *v, uint32_t gpu, struct text *told, struct err *e)
{
    struct verify_finding all[VERIFY_CHECK_COUNT] = { { .result = VERIFY_NOT_PROVED } };
    AUTO(text) struct text why = TEXT_INIT;
    auto_free char *note = NULL;
    int r = verify_run(v, gpu, &interrupted, all, e);
    bool ill = r >= 0 && find_fault(all, &why);
    for (int i = 0; i < VERIFY_CHECK_COUNT; i++)
        verify_finding_done(&all[i]);
    if (r < 0 || interrupted)
        return r < 0 ? r : 0;
    if (ill)
        text_addf(told, "  gpu%u stays out: %s\n", gpu, why.buf);
    else
        text_addf(told, "gpu%u was tried and is back.\n", gpu);
    r = ill ? refuse(v->client, gpu, why.buf, e)
            : client_set_gpu(v->client, gpu, "queue", NULL, &note, e);
    if (r == 0 && !ill && v->cut)
        r = pass(v->client, gpu, e);
    return r < 0 ? r : !ill;
}

int verify_after_maintenance(const struct session *s, struct client *c, json_t *out)
{
    struct err e = ERR_INIT;
    struct verify_client v;
    AUTO(text) struct text told = TEXT_INIT;
    size_t back = 0, n = json_array_size(out);
    int r = 0;
    interrupt_catch();
    verify_client_init(&v, s, c);
    for (size_t i = 0; i < n && r >= 0 && !interrupted; i++) {
        json_t *entry = json_array_get(out, i);
        uint32_t gpu = (uint32_t)json_integer_value(json_object_get(entry, "gpu"));
        if (json_is_true(json_object_get(entry, "untried")))
            r = return_one(&v, gpu, &told, &e);
        else
            text_addf(&told, "  gpu%u stays out: %s\n", gpu,
                      json_string_value(json_object_get(entry, "why")));
        back += r > 0;
        r = r < 0 ? r : 0;
    }
    verify_client_done(&v);
    int status = s->json ? STATUS_OK : subcommand_print(&told);
    if (r < 0)
        return subcommand_fail(s, &e);
    if (interrupted)
        return 128 + interrupted;
    return status == STATUS_OK && back < n ? LAYOUT_STATUS_PARTIAL : status;
}

int verify_first_partition(const struct session *s, struct client *c, uint32_t gpu)
{
    struct err e = ERR_INIT;
    struct verify_client v;
    AUTO(text) struct text told = TEXT_INIT;
    interrupt_catch();
    verify_client_init(&v, s, c);
    int r = verify_other_jobs_pending(&v, &e);
    if (r > 0)
        r = err_set(&e, -EBUSY, "others wait for a card; gpu%u can be tried when nobody does", gpu);
    if (r == 0)
        r = refuse(c, gpu, "it is tried with divvy verify --first", &e);
    if (r < 0) {
        verify_client_done(&v);
        return subcommand_fail(s, &e);
    }
    v.cut = true;
    r = return_one(&v, gpu, &told, &e);
    verify_client_done(&v);
    if (r < 0 || interrupted)
        subcommand_note("gpu%u stays out; it takes jobs again with: divvy pool gpu%u queue", gpu,
                        gpu);
    if (r < 0)
        return subcommand_fail(s, &e);
    int status = s->json ? STATUS_OK : subcommand_print(&told);
    return interrupted                     ? 128 + interrupted
           : status == STATUS_OK && r == 0 ? VERIFY_STATUS_BROKEN
                                           : status;
}
