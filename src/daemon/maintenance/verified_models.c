/*
 * The combinations of GPU model and driver on which creating, using and destroying slices was
 * tested.
 */
#include "daemon/maintenance/internal.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/parse/json_fields.h"
#include "daemon/gpus/gpus.h"
#include "daemon/store/key_value.h"

#define META "tried"
#define KINDS_MAX 64u /* the oldest are forgotten */

int verified_models_load(struct daemon *d, struct err *e)
{
    static const char what[] = "verified GPU models in the database";
    int r = store_meta_list(d->store, META, what, &d->maintenance->tried, e);
    for (size_t i = 0; r == 0 && i < json_array_size(d->maintenance->tried); i++)
        if (!json_is_string(json_array_get(d->maintenance->tried, i)))
            r = err_set(e, -EINVAL, "%s: must be a list of names", what);
    return r;
}

/* "A100-SXM4-80GB, driver 535.129.03" */
static char *kind_of(const struct daemon *d, const struct gpu *c)
{
    return text_fmt("%s, driver %s", gpu_model_short_name(&c->gpu_model), gpus_driver_version(d));
}

static bool can_be_partitioned(const struct inventory_gpu *c)
{
    return c->gpu.mig_capable && gpu_mode_allows_slices(c->mode) && !c->gpu.slice_count &&
           !mig_obstacle_forbids_all(c->gpu.mig_obstacle) && inventory_gpu_closed(c) == GPU_OPEN &&
           inventory_gpu_unneeded(c);
}

json_t *verified_models_pending(struct daemon *d)
{
    const struct inventory *inv = gpus_current_inventory(d);
    auto_json json_t *listed = json_array();
    json_t *list = json_array();
    for (size_t i = 0; i < inv->gpu_count; i++) {
        const struct inventory_gpu *c = &inv->gpus[i];
        auto_free char *kind = kind_of(d, &c->gpu);
        if (!can_be_partitioned(c) || json_list_has_text(d->maintenance->tried, kind) ||
            json_list_has_text(listed, kind))
            continue;
        json_t *j = json_object();
        json_put_u64(j, "gpu", c->gpu.ordinal);
        json_put_text(j, "kind", kind);
        json_add(list, j);
        json_add(listed, json_string(kind));
    }
    return list;
}

int verified_models_add(struct daemon *d, uint32_t ordinal, struct err *e)
{
    struct maintenance *m = d->maintenance;
    const struct inventory_gpu *c = inventory_gpu(gpus_current_inventory(d), ordinal);
    if (!c)
        return err_set(e, -ENOENT, "there is no gpu%u here; divvy gpus lists the GPUs", ordinal);
    auto_free char *kind = kind_of(d, &c->gpu);
    if (json_list_has_text(m->tried, kind))
        return 0;
    if (!json_is_array(m->tried)) {
        json_decref(m->tried);
        m->tried = json_array();
    }
    if (json_array_size(m->tried) >= KINDS_MAX)
        (void)json_array_remove(m->tried, 0); /* unused */
    json_add(m->tried, json_string(kind));
    auto_free char *text = json_dumps(m->tried, JSON_COMPACT);
    return store_set_meta(d->store, META, text ? text : "[]", e);
}
