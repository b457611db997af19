/* Tests of nss_workers.h with workers that respond, hang, or cannot be started. */
#include <errno.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/clock.h"
#include "daemon/users/nss_workers.h"

#define HANGS 70 /* the UID whose lookup hangs */

/* This binary is also the worker: with --child it never reaches cmocka. */
static const char *self;

struct desk {
    sd_event *event;
    struct nss_workers askers;
    uint32_t next, last; /* the UIDs to look up */
    uint32_t urgent;     /* lookups up to this UID are urgent */
    size_t answers;
    struct nss_lookup got[32];
};

static bool on_next(void *ctx, bool urgent, struct nss_lookup *ret)
{
    struct desk *d = ctx;
    if (d->next > (urgent ? d->urgent : d->last))
        return false;
    *ret = (struct nss_lookup){ .kind = LOOKUP_USER, .number = d->next++ };
    return true;
}

static void on_answered(void *ctx, const struct nss_lookup *l)
{
    struct desk *d = ctx;
    d->got[d->answers++] = *l;
}

static bool on_tick(void *ctx)
{
    struct desk *d = ctx;
    return d->next <= d->last;
}

static const struct nss_workers_events events = { .next = on_next,
                                                  .answered = on_answered,
                                                  .tick = on_tick };

static void begin(struct desk *d, const char *program, int64_t limit_us, uint32_t questions)
{
    struct err e = ERR_INIT;
    *d = (struct desk){ .next = 1, .last = questions };
    assert_true(sd_event_new(&d->event) >= 0);
    assert_int_equal(nss_workers_open(&d->askers, d->event, program, limit_us, &events, d, &e), 0);
    nss_workers_run(&d->askers);
}

static void run_until(struct desk *d, size_t answers)
{
    while (d->answers < answers)
        assert_true(sd_event_run(d->event, UINT64_MAX) >= 0);
}

static size_t running(const struct desk *d)
{
    size_t n = 0;
    for (size_t i = 0; i < NSS_WORKERS_MAX; i++)
        n += d->askers.list[i].sock >= 0;
    return n;
}

static void end(struct desk *d)
{
    nss_workers_close(&d->askers);
    assert_int_equal(running(d), 0);
    (void)sd_event_unref(d->event);
}

static void one_worker_serves_lookups_in_order(void **state)
{
    (void)state;
    struct desk d;
    begin(&d, self, CLOCK_HOUR, 20);
    run_until(&d, 20);
    assert_int_equal(running(&d), 1);
    for (uint32_t i = 0; i < 20; i++) {
        assert_int_equal(d.got[i].number, i + 1);
        assert_int_equal(d.got[i].answer, LOOKUP_FOUND);
    }
    end(&d);
}

/* Urgent lookups bypass a hung worker, and the others wait only until it times out. */
static void a_hung_worker_is_abandoned(void **state)
{
    (void)state;
    struct desk d;
    begin(&d, self, CLOCK_SECOND / 2, 0);
    d.next = HANGS;
    d.urgent = HANGS + 1;
    d.last = HANGS + 2;
    nss_workers_run(&d.askers);
    run_until(&d, 3);
    for (size_t i = 0; i < 3; i++) {
        bool hung = d.got[i].number == HANGS;
        assert_int_equal(d.got[i].answer, hung ? LOOKUP_UNAVAILABLE : LOOKUP_FOUND);
        assert_int_equal(d.got[i].error, hung ? ETIMEDOUT : 0);
    }
    assert_int_equal(running(&d), 1);
    end(&d);
}

static void a_dead_or_missing_worker_fails_the_lookup(void **state)
{
    (void)state;
    struct desk d;
    begin(&d, "/bin/false", CLOCK_HOUR, 1);
    run_until(&d, 1);
    assert_int_equal(d.got[0].answer, LOOKUP_UNAVAILABLE);
    end(&d);
    begin(&d, "/nowhere/divvyd", CLOCK_HOUR, 1);
    run_until(&d, 1);
    assert_int_equal(d.got[0].answer, LOOKUP_UNAVAILABLE);
    end(&d);
}

/* The fake worker: every UID has a name, except HANGS. */
static int child(void)
{
    struct nss_lookup l;
    while (recv(LOOKUP_FD, &l, sizeof l, 0) == sizeof l) {
        while (l.number == HANGS)
            (void)pause();
        l.answer = LOOKUP_FOUND;
        if (send(LOOKUP_FD, &l, sizeof l, 0) != sizeof l)
            return EXIT_FAILURE;
    }
    return EXIT_SUCCESS;
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_worker_serves_lookups_in_order),
        cmocka_unit_test(a_hung_worker_is_abandoned),
        cmocka_unit_test(a_dead_or_missing_worker_fails_the_lookup),
    };
    if (argc == 3 && strcmp(argv[1], "--child") == 0 && strcmp(argv[2], "people") == 0)
        return child();
    self = argv[0];
    (void)signal(SIGCHLD, SIG_IGN); /* nothing else reaps the workers */
    return cmocka_run_group_tests(tests, NULL, NULL);
}
