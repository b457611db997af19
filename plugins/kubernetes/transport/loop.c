/* The epoll event loop and its sorted timer list. */
#include "kubernetes/transport/loop.h"

#include <errno.h>
#include <limits.h>
#include <unistd.h>

int loop_open(struct loop *l, struct err *e)
{
    *l = (struct loop){ .epoll = epoll_create1(EPOLL_CLOEXEC) };
    return l->epoll < 0 ? err_sys(e, "cannot create an epoll instance") : 0;
}

void loop_close(struct loop *l)
{
    if (l->epoll >= 0)
        (void)close(l->epoll);
    l->epoll = -1;
}

void loop_watch(struct loop *l, struct watch *w, uint32_t events)
{
    struct epoll_event ev = { .events = events, .data.ptr = w };
    /* Fails only when out of memory; the connection then times out. */
    (void)epoll_ctl(l->epoll, w->on ? EPOLL_CTL_MOD : EPOLL_CTL_ADD, w->fd, &ev);
    w->on = true;
}

void loop_unwatch(struct loop *l, struct watch *w)
{
    if (w->on)
        (void)epoll_ctl(l->epoll, EPOLL_CTL_DEL, w->fd, NULL); /* it was added */
    w->on = false;
}

void loop_cancel_timer(struct loop *l, struct timer *t)
{
    for (struct timer **p = &l->timers; t->on && *p; p = &(*p)->next)
        if (*p == t) {
            *p = t->next;
            break;
        }
    t->on = false;
}

void loop_at(struct loop *l, struct timer *t, int64_t at_us)
{
    struct timer **p = &l->timers;
    loop_cancel_timer(l, t);
    while (*p && (*p)->at_us <= at_us)
        p = &(*p)->next;
    t->at_us = at_us;
    t->next = *p;
    t->on = true;
    *p = t;
}

void loop_after(struct loop *l, struct timer *t, int64_t span_us)
{
    loop_at(l, t, clock_now().boot_us + span_us);
}

static int wait_ms(const struct loop *l)
{
    if (!l->timers)
        return -1;
    int64_t left_us = l->timers->at_us - clock_now().boot_us;
    int64_t ms = left_us <= 0 ? 0 : (left_us + 999) / 1000;
    return ms > INT_MAX ? INT_MAX : (int)ms;
}

/* Takes one event at a time, because its callback may free other watches that are ready. */
void loop_iterate(struct loop *l)
{
    struct epoll_event ev;
    int n = epoll_wait(l->epoll, &ev, 1, wait_ms(l));
    if (n > 0) {
        struct watch *w = ev.data.ptr;
        w->ready(w->arg, ev.events);
    }
    struct timer *t = l->timers;
    if (t && t->at_us <= clock_now().boot_us) {
        loop_cancel_timer(l, t);
        t->due(t->arg);
    }
}
