/*
 * gpu_lock.h - one writer per card, over all daemons and commands of a machine.
 *
 * A lock is an flock(2) on DRIVER_ROOT/run/divvy-cards/CARD_UUID: below the
 * driver's root and not below Divvy's own, because two Divvys with different
 * roots still share the cards. The directory is apart from /run/divvy, which
 * service managers remove when a daemon stops. Files are 0600: who may not
 * write them could otherwise hold a lock for ever. They stay when unlocked.
 *
 *     AUTO(gpu_lock) struct gpu_lock l = GPU_LOCK_INIT;
 *     if (gpu_lock_take(&l, driver_root, card->uuid, "divvy layout apply", e) < 0)
 *         return …;    // -EBUSY: "GPU-… belongs to another divvyd (pid 812); …"
 *
 * A process that ends lets go of its locks. Children must not inherit them:
 * the descriptor is close-on-exec, and close_range in a fork closes it there
 * without letting go here.
 */
#ifndef DIVVY_HOST_APPLY_GPU_LOCK_H
#define DIVVY_HOST_APPLY_GPU_LOCK_H

#include <stdbool.h>

#include "base/err.h"

struct gpu_lock {
    int fd;
};

#define GPU_LOCK_INIT                                                                              \
    {                                                                                              \
        .fd = -1                                                                                   \
    }

/*
 * Takes the lock or fails at once. `driver_root` NULL is DIVVY_DRIVER_ROOT, else
 * "/". `who` is written into the file, with the pid, for the one who comes second.
 *   -EBUSY   another process has it: named in the text
 *   -EACCES  the caller may not write there: an ordinary user on a machine
 *            where an administrator manages the cards
 */
int gpu_lock_take(struct gpu_lock *l, const char *driver_root, const char *gpu_uuid,
                  const char *who, struct err *e);
/* It is held, and its file was removed: others do not see it. */
bool gpu_lock_is_lost(const struct gpu_lock *l);
/* Lets go. */
void gpu_lock_done(struct gpu_lock *l);

#endif
