/*
 * deathless.h - a process that SIGKILL cannot end, like one that hangs in the kernel.
 *
 *     struct deathless d;
 *     assert_true(deathless_begin(&d));      // needs root
 *     run DEATHLESS("echo $$; exec sleep 60") …
 *     deathless_end(&d);                     // it can be killed again
 *
 * The process switches to another user, and the caller drops CAP_KILL.
 */
#ifndef DIVVY_UNIT_DEATHLESS_H
#define DIVVY_UNIT_DEATHLESS_H

#include <linux/capability.h>
#include <stdbool.h>
#include <sys/syscall.h>
#include <unistd.h>

#define DEATHLESS(script)                                                                          \
    "/usr/bin/setpriv", "--reuid=12345", "--clear-groups", "/bin/sh", "-c", (char *)(script), NULL

struct deathless {
    struct __user_cap_data_struct before[2];
};

static inline bool deathless_set(const struct __user_cap_data_struct data[2])
{
    struct __user_cap_header_struct header = { .version = _LINUX_CAPABILITY_VERSION_3 };
    return syscall(SYS_capset, &header, data) == 0;
}

static inline bool deathless_begin(struct deathless *d)
{
    struct __user_cap_header_struct header = { .version = _LINUX_CAPABILITY_VERSION_3 };
    if (geteuid() != 0 || access("/usr/bin/setpriv", X_OK) < 0 ||
        syscall(SYS_capget, &header, d->before) < 0)
        return false;
    struct __user_cap_data_struct without[2] = { d->before[0], d->before[1] };
    without[0].effective &= ~(1u << CAP_KILL);
    return deathless_set(without);
}

static inline void deathless_end(const struct deathless *d)
{
    (void)deathless_set(d->before); /* only restores earlier capabilities */
}

#endif
