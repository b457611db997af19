#include "daemon/records_check.h"

#include "daemon/daemon.h"
#include "daemon/gpus/gpus.h"
#include "daemon/jobs/jobs.h"
#include "daemon/reconfig/mode_services.h"
#include "daemon/reconfig/reconfig.h"
#include "daemon/store/recovery/damage.h"
#include "daemon/users/users.h"

int records_check_loaded(struct store *s, struct err *e)
{
    char no_cgroup[] = "";
    auto_free struct daemon *d = mem_new(sizeof *d);
    d->store = s;
    d->cgroup_root = no_cgroup;
    divvyd_config_init(&d->config);
    gpus_open(d, &daemon_inventory_callbacks);
    jobs_open(d);
    reconfig_open(d);
    int r = users_open(d, e);
    if (r == 0)
        r = daemon_load_state(d, e);
    if (r == 0)
        r = mode_services_open(d, e);
    mode_services_close(d);
    daemon_unload_state(d);
    users_close(d);
    reconfig_close(d);
    jobs_close(d);
    gpus_close(d);
    divvyd_config_done(&d->config);
    return store_explain_damage(s, r, e);
}

int records_check(struct store *s, struct err *e)
{
    int r = store_begin_reading(s, e);
    if (r < 0)
        return r;
    r = records_check_loaded(s, e);
    if (r == 0)
        r = store_check_rows(s, e);
    store_end_reading(s);
    return store_explain_damage(s, r, e);
}
