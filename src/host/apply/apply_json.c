/* JSON encoding of struct apply. */
#include <errno.h>

#include "host/apply/apply.h"
#include "base/parse/json_table.h"

JSON_DEFINE_WITH(plan)
JSON_DEFINE_WITH(mig_step)

#define APPLY(member) JSON_AT(struct apply, member)
#define PLAN(member) JSON_STRUCT_AT(struct apply, member), JSON_WITH(plan)

static const struct json_row apply_rows[] = {
    { "state", APPLY(state), JSON_REQUIRED, JSON_NAMED_BY(apply_state_name, APPLY_STUCK) },
    { "plan", PLAN(plan), .flags = JSON_REQUIRED },
    { "at", APPLY(at), JSON_REQUIRED },
    { "back", PLAN(rollback), .flags = JSON_REQUIRED },
    { "back_at", APPLY(rollback_at), JSON_REQUIRED },
    { "under_way", APPLY(in_progress) },
    { "reset", JSON_STRUCT_AT(struct apply, reset), JSON_WITH(mig_step),
      JSON_KNOWN(struct apply, reset_next, true) },
    { "code", APPLY(code), .min = INT32_MIN },
    { "reset_failed", APPLY(reset_failed) },
    { "failure", APPLY(failure) },
    { "stuck", APPLY(stuck) },
    { "resets", APPLY(resets), .max = APPLY_RESET_NEVER },
    { "aside", PLAN(deferred) },
    { "reboot", APPLY(reboot) },
    { NULL },
};

json_t *apply_to_json(const struct apply *a)
{
    return json_table_write(apply_rows, a);
}

static int check_consistent(const struct apply *a, struct err *e)
{
    if (a->code > 0)
        return err_set(e, -EINVAL, "change: 'code' must not be positive");
    if (a->state == APPLY_STUCK && !a->stuck[0])
        return err_set(e, -EINVAL, "the reconfiguration is stuck, but no cause is recorded");
    /* The list that is not being executed may be at its end, and no further. */
    if (a->at > a->plan.count || a->rollback_at > a->rollback.count ||
        (a->state == APPLY_RUNNING && a->at == a->plan.count) ||
        (a->state == APPLY_ROLLING_BACK && a->rollback_at == a->rollback.count))
        return err_set(e, -EINVAL, "the reconfiguration's position is past its last step");
    return 0;
}

int apply_from_json(json_t *j, struct apply *ret, struct err *e)
{
    struct apply a = { .state = APPLY_STUCK };
    int code = json_table_read(apply_rows, j, "change", FIELDS_LENIENT, &a, e);
    if (code == 0)
        code = check_consistent(&a, e);
    if (code < 0)
        apply_done(&a);
    else
        *ret = a;
    return code;
}
