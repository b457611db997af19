/*
 * yield.h - chooses which replicas of one owner stop, so that another of their services can start.
 *
 * Like the controller, it is level-triggered: call it again whenever something has changed, and
 * pass each party's result on in its service_goal. A service is *wanted* while it has no replica
 * with a GPU, and the queue has no room for its first one. Wanted services take turns in the order
 * in which they began to wait. For each, the candidates are, in this order:
 *
 *   1. services that are yielding already; if they have open requests, only while it holds one;
 *   2. single replicas of the services of rule 3;
 *   3. services that have been idle for half their loading time, the longest idle first;
 *   4. single replicas of other services; one with open requests, only while it holds a request;
 *   5. if it holds requests: services that have served for four times their loading time since it
 *      began to wait, the longest awake first.
 *
 * It takes them until there is room, and then spares those that are not needed. If that makes no
 * room, none yields. A service yields by sleeping, and a single replica is drained, provided that a
 * ready one stays. The last rule keeps busy services from starving the wanted one, and its delay
 * keeps them from spending their time on loading.
 *
 * Until the wanted service has its place, the others take their further replicas out of the queue.
 * The caller keeps the room for it, so that it goes neither to a job nor to another wanted service.
 */
#ifndef DIVVY_CORE_SERVICE_CONTROLLER_YIELD_H
#define DIVVY_CORE_SERVICE_CONTROLLER_YIELD_H

#include "core/service/controller/controller.h"

/* The bounds of the two times. The longest turn leaves time to load before held requests expire. */
#define YIELD_IDLE_MIN_US CLOCK_SECOND
#define YIELD_IDLE_MAX_US (30 * CLOCK_SECOND)
#define YIELD_TURN_MIN_US (15 * CLOCK_SECOND)
#define YIELD_TURN_MAX_US (3 * CLOCK_MINUTE)
#define YIELD_FAILURES_MAX 3u /* in a row; see yield_needs_request */

struct yield_party {
    const struct controller_state *state;
    struct service_goal goal; /* its `yield` and `holds_back` are ignored */
    bool yields, holds_back;  /* the result, with `seen.yields` of its replicas */
    bool has_turn;            /* likewise: it is wanted, and there will be room for it */
};

struct yield_group {
    struct yield_party *parties;
    size_t count;
    /* Would party `wanted` start without the parties and the replicas that have `yields` set? */
    bool (*has_room)(const struct yield_group *g, size_t wanted);
    void *arg;
    /* It has its turn: keeps that room for it, before the next one is asked. May be NULL. */
    void (*keep_room)(const struct yield_group *g, size_t wanted);
};

/* Sets every `yields`. Returns when the result may next change by time alone, or INT64_MAX. */
int64_t yield_choose(const struct yield_group *g, int64_t now_us);

/*
 * True if the service would leave its GPUs to a request for another one: after its turn, which may
 * have yet to begin, or because it fails to load. A replica that has been loading for `hold_us`,
 * the time for which requests are held, is not expected to finish.
 */
bool yield_is_expected(const struct controller_state *s, const struct service_goal *goal,
                       int64_t hold_us, int64_t now_us);

/*
 * True if other services yield for this waiting replica only while a request is held: it has failed
 * so often, or so slowly, that they would probably lose their GPUs for nothing.
 */
bool yield_needs_request(const struct replica *r);

#endif
