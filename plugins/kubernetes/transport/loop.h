/*
 * loop.h - files and moments that one thread waits for.
 *
 * Who owns a watch or a timer embeds it, and may end it (and himself) in any callback:
 * one thing happens at a time.
 *
 *     struct watch w = { .fd = fd, .ready = read_it, .arg = me };
 *     loop_watch(l, &w, EPOLLIN);
 *     loop_at(l, &me->timer, clock_now().boot_us + CLOCK_SECOND);
 *     while (!ended)
 *         loop_iterate(l);
 *
 * Nothing in it blocks but loop_iterate.
 */
#ifndef DIVVY_KUBERNETES_TRANSPORT_LOOP_H
#define DIVVY_KUBERNETES_TRANSPORT_LOOP_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/epoll.h>

#include "base/clock.h"
#include "base/err.h"

struct watch {
    int fd;
    void (*ready)(void *arg, uint32_t events);
    void *arg;
    bool on; /* inside */
};

struct timer {
    void (*due)(void *arg);
    void *arg;
    int64_t at_us; /* boot time; inside */
    bool on;       /* inside */
    struct timer *next;
};

struct loop {
    int epoll;
    struct timer *timers; /* the next one first */
};

int loop_open(struct loop *l, struct err *e);
void loop_close(struct loop *l);

/* Begins to wait for `events` of its file, or changes what it waits for. */
void loop_watch(struct loop *l, struct watch *w, uint32_t events);
/* Before its file is closed. Nothing happens when it was not watched. */
void loop_unwatch(struct loop *l, struct watch *w);

/* `due` is called once, then or soon after. Another time replaces the first. */
void loop_at(struct loop *l, struct timer *t, int64_t at_us);
void loop_after(struct loop *l, struct timer *t, int64_t span_us);
void loop_cancel_timer(struct loop *l, struct timer *t);

/* Waits for the next thing that happens, and has it done. */
void loop_iterate(struct loop *l);

#endif
