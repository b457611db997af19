#include "daemon/gpus/switches.h"

#include <poll.h>
#include <stdlib.h>

#include "base/log.h"
#include "base/proc.h"
#include "daemon/gpus/internal.h"
#include "host/driver/mode_switch.h"
#include "host/driver/vgpu/binding.h"

/* Most switches end within it, so that mode_services start again afterwards. systemd allows 20 s. */
#define EXIT_WAIT_US (10 * CLOCK_SECOND)
#define POLL_MS 20

/* A GPU in pool off may have been unbound on purpose. */
static void explain_if_unbound(const char *driver_root, struct gpu_record *m)
{
    if (m->present || m->row.pool == POOL_OFF ||
        !binding_is_interrupted(driver_root, m->row.bus_id))
        return;
    auto_free char *remedy = binding_remedy(driver_root, m->row.bus_id);
    auto_free char *detail = text_fmt("it is unbound; run as root: %s", remedy);
    text_fit(m->last.health_detail, sizeof m->last.health_detail, detail);
}

void switches_observe(const struct daemon *d, struct gpu_record *m)
{
    int64_t since_us = m->last.switch_since_boot_us;
    int64_t age_us = d->gpus->taken.boot_us - since_us;
    bool hangs = since_us && (m->silent || age_us > d->gpus->children.settings.step_limit_us);
    bool switching = since_us && !hangs;
    if (switching && !m->switching)
        log_line(LOG_NOTE, "gpu%u is left alone for now: %s", m->row.ordinal,
                 m->last.health_detail);
    if (hangs && !m->switch_hangs)
        log_line(LOG_ERROR, "gpu%u hangs: %s; see divvy doctor", m->row.ordinal,
                 m->last.health_detail);
    m->switching = switching;
    m->switch_hangs = hangs;
    if (d->paths.driver_root)
        explain_if_unbound(d->paths.driver_root, m);
}

static bool worker_is_switching(const struct daemon *d)
{
    AUTO(mode_switches) struct mode_switches all = mode_switches_read(d->paths.driver_root);
    struct proc_stat st;
    for (size_t i = 0; i < all.count; i++)
        if (proc_stat_of(all.list[i].pid, &st) && st.parent == getpid())
            return true;
    return false;
}

/* A container ends with its main process. A pod may use the host's PIDs. */
static bool exit_kills_workers(void)
{
    return getpid() == 1 || getenv("KUBERNETES_SERVICE_HOST");
}

void switches_wait_for_workers(const struct daemon *d)
{
    if (!d->paths.driver_root || !worker_is_switching(d))
        return;
    int64_t until_us = exit_kills_workers() ? INT64_MAX : clock_now().boot_us + EXIT_WAIT_US;
    log_line(LOG_NOTE, "waiting for a MIG mode change or a reset to end");
    while (worker_is_switching(d)) {
        if (clock_now().boot_us > until_us) {
            log_line(LOG_WARN, "it has not ended yet, and continues without divvyd");
            return;
        }
        (void)poll(NULL, 0, POLL_MS); /* an early wakeup is harmless */
    }
}
