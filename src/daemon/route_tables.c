/*
 * The list of all route tables (daemon/api/route.h). Where several rows have the same path, a 405
 * response names the method of the last one, so their order is part of the API.
 */
#include "daemon/api/route.h"
#include "daemon/daemon.h"

/* clang-format off */
#define ROUTE_TABLES(X) \
    X(job_list_routes) \
    X(long_poll_routes) \
    X(offer_routes) \
    X(layout_routes) \
    X(lease_routes) \
    X(pod_shim_routes) \
    X(slurm_confine_routes) \
    X(health_routes) \
    X(maintenance_routes) \
    X(maintenance_change_routes) \
    X(booking_change_routes) \
    X(booking_routes) \
    X(vgpu_routes) \
    X(submit_routes) \
    X(job_action_routes) \
    X(job_update_routes) \
    X(service_view_routes) \
    X(service_command_routes) \
    X(benchmark_routes) \
    X(benchmark_tenant_routes) \
    X(reload_routes) \
    X(handler_routes) \
    X(event_routes) \
    X(gpu_history_routes) \
    X(metrics_routes) \
    X(overview_routes) \
    X(start_preview_routes) \
    X(usage_routes)
/* clang-format on */

#define DECLARE(table) extern const struct api_route table[];
ROUTE_TABLES(DECLARE)

#define ENTRY(table) table,
const struct api_route *const daemon_routes[] = { ROUTE_TABLES(ENTRY) NULL };
