/* overview_routes.h - handlers of the routes that describe the server. Internal to the API module. */
#ifndef DIVVY_DAEMON_API_OVERVIEW_ROUTES_H
#define DIVVY_DAEMON_API_OVERVIEW_ROUTES_H

#include "daemon/api/route_call.h"

int route_get_inventory(struct route_call *c, struct err *e);
int route_get_me(struct route_call *c, struct err *e);
int route_get_usage(struct route_call *c, struct err *e);
int route_get_usage_summary(struct route_call *c, struct err *e);
int route_get_unmanaged_history(struct route_call *c, struct err *e);
int route_get_load(struct route_call *c, struct err *e);
int route_get_gpu_events(struct route_call *c, struct err *e);
int route_post_when(struct route_call *c, struct err *e);

#endif
