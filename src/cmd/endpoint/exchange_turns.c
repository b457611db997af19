/* Decides whose held request a replica gets next, and counts each against its replica's limit. */
#include "cmd/endpoint/exchange_internal.h"

#include <errno.h>

#include "base/cleanup.h"
#include "host/tcp/tcp_peer.h"

#define STALLED_US CLOCK_SECOND

/* Exists while it has a request that takes turns. */
struct turn_user {
    LIST_ENTRY(turn_user) in_users;
    char *name;
    struct exchange_list held;
    unsigned requests, open;
    uint64_t last_turn;
};

/* ---- users ---- */

/* Not X-Session-Id, because a batch may send a new one with each request. */
static char *name_user(const struct exchange *c, const char *key, const struct request_head *head)
{
    const char *address =
        c->from.local ? request_head_field(head, "X-Forwarded-For") : c->from.address;
    uid_t uid = 0;
    if (key[0])
        return text_fmt("key %s", key);
    if (!address && tcp_peer_uid(c->client.fd, &uid))
        return text_fmt("uid %u", uid);
    return text_fmt("address %s", address ? address : c->from.address);
}

static struct turn_user *find_or_add_user(struct turns *t, const char *name)
{
    for (struct turn_user *u = LIST_FIRST(&t->users); u; u = LIST_NEXT(u, in_users))
        if (text_same(u->name, name))
            return u;
    struct turn_user *u = mem_new(sizeof *u);
    u->name = text_dup(name);
    u->last_turn = ++t->turn;
    TAILQ_INIT(&u->held);
    LIST_INSERT_HEAD(&t->users, u, in_users);
    return u;
}

void exchange_join_turns(struct exchange *c, const char *key, const struct request_head *head)
{
    if (!c->request.infers || c->x->args.affinity)
        return;
    auto_free char *name = name_user(c, key, head);
    c->user = find_or_add_user(&c->x->turns, name);
    c->user->requests++;
}

void exchange_leave_turns(struct exchange *c)
{
    struct turn_user *u = take_ptr(c->user);
    if (!u || --u->requests)
        return;
    LIST_REMOVE(u, in_users);
    free(u->name);
    free(u);
}

/* ---- held requests ---- */

static struct exchange_list *queue_of(struct exchange *c)
{
    return c->user ? &c->user->held : &c->x->held;
}

void exchange_enqueue(struct exchange *c)
{
    TAILQ_INSERT_TAIL(queue_of(c), c, in_held);
    c->x->turns.held += c->user != NULL;
}

void exchange_dequeue(struct exchange *c)
{
    struct turns *t = &c->x->turns;
    TAILQ_REMOVE(queue_of(c), c, in_held);
    t->held -= c->user != NULL;
    t->crowded = t->crowded && t->held;
}

/* Ties go round. If the oldest request won them, two batches could keep a third user out. */
static bool goes_before(const struct turn_user *a, const struct turn_user *b)
{
    return a->open != b->open ? a->open < b->open : a->last_turn < b->last_turn;
}

struct exchange *exchanges_next_held(const struct exchanges *x)
{
    const struct turn_user *next = NULL;
    if (!TAILQ_EMPTY(&x->held) || !x->turns.held)
        return TAILQ_FIRST(&x->held);
    for (const struct turn_user *u = LIST_FIRST(&x->turns.users); u; u = LIST_NEXT(u, in_users))
        if (!TAILQ_EMPTY(&u->held) && (!next || goes_before(u, next)))
            next = u;
    return next ? TAILQ_FIRST(&next->held) : NULL;
}

bool exchange_has_waited_for_turn(const struct exchange *c)
{
    return c->user && c->x->turns.crowded_us >= c->held_since_us;
}

unsigned exchanges_count_waiting(const struct exchanges *x)
{
    return x->turns.crowded ? x->turns.held : 0;
}

/* ---- open requests ---- */

static struct capacity *capacity_of(const struct exchange *c)
{
    return &balancer_find(&c->x->balancer, c->serial)->capacity;
}

static void take_place(struct exchange *c)
{
    capacity_of(c)->open += !c->has_place;
    c->has_place = true;
}

static void free_place(struct exchange *c, enum capacity_ending ending)
{
    if (c->has_place)
        capacity_release(capacity_of(c), ending, c->x->now_us);
    c->has_place = false;
}

void exchange_begin_turn(struct exchange *c)
{
    if (!c->user)
        return;
    c->user->open++;
    c->user->last_turn = ++c->x->turns.turn;
    take_place(c);
}

void exchange_end_turn(struct exchange *c)
{
    if (!c->user)
        return;
    c->user->open--;
    if (c->replica_failed)
        free_place(c, CAPACITY_BROKEN);
    else
        free_place(c, c->response.status == 200 ? CAPACITY_SERVED : CAPACITY_UNSERVED);
}

/* An upload that trickles makes progress, but the server cannot begin before its end. */
static bool waits_for_its_client(const struct exchange *c)
{
    if (c->reader.active && !c->reader.paused)
        return c->x->now_us - c->relayed_since_us >= STALLED_US;
    return peer_has_output(&c->client) && c->x->now_us - c->progress_us >= STALLED_US;
}

void exchange_review_place(struct exchange *c)
{
    if (!c->user || c->stage != RELAYING)
        return;
    if (waits_for_its_client(c))
        free_place(c, CAPACITY_UNSERVED);
    else
        take_place(c);
}

/* ---- when the last replicas leave ---- */

/* One that has an open request has not been found drained, so it still serves. */
static const struct balancer_replica *least_busy_draining(const struct balancer *b)
{
    const struct balancer_replica *best = NULL;
    for (const struct balancer_replica *r = b->replicas; r < b->replicas + b->count; r++) {
        bool serves = !r->link && r->capacity.open && !r->capacity.broken_us;
        if (serves && (!best || r->open < best->open))
            best = r;
    }
    return best;
}

bool exchange_pass_to_draining(struct exchange *c)
{
    const struct balancer_replica *r =
        exchange_has_waited_for_turn(c) ? least_busy_draining(&c->x->balancer) : NULL;
    if (!r)
        return false;
    c->conversation.found = (struct conversation){ 0 }; /* the balancer has not noted it */
    int code = exchange_connect_to(c, r->serial);
    return code >= 0 || code == -EAGAIN;
}
