#include "core/job/pause/pause_rules.h"

#include <stdlib.h>

#include "base/macros.h"

/* Others on the GPU can allocate while the driver copies. */
#define MARGIN_BYTES (UINT64_C(256) << 20)
#define MARGIN_DIVISOR 50

/* An H200 took 0.77 s a GiB out, and 0.33 s back. */
#define LEAVE_US_PER_MIB 770
#define RETURN_US_PER_MIB 330
#define COPY_LIMIT_US_PER_MIB 4000
#define COPY_LIMIT_US (20 * CLOCK_SECOND)

const char *pause_obstacle_name(enum pause_obstacle obstacle)
{
    static const char *const names[] = {
        [PAUSE_POSSIBLE] = "",
        [PAUSE_SIGNAL] = "signal",
        [PAUSE_NO_GPU] = "no_gpu",
        [PAUSE_SLICE] = "slice",
        [PAUSE_SEVERAL] = "several",
        [PAUSE_MPS] = "mps",
        [PAUSE_CONTAINER] = "container",
        [PAUSE_DRIVER] = "driver",
        [PAUSE_SUPERVISOR] = "supervisor",
        [PAUSE_OWN_JOB] = "own",
        [PAUSE_UNPROVEN] = "unproven",
        [PAUSE_BARRED] = "barred",
        [PAUSE_MAINTENANCE] = "maintenance",
        [PAUSE_UNKNOWN] = "unknown",
        [PAUSE_REFUSED] = "refused",
    };
    return names[obstacle];
}

bool pause_driver_suffices(const char *version)
{
    return strtol(version, NULL, 10) >= PAUSE_DRIVER_MIN;
}

static enum pause_obstacle find_in_job(const struct pause_subject *job)
{
    if (job->own_job)
        return PAUSE_OWN_JOB;
    if (!job->place->count)
        return PAUSE_NO_GPU;
    if (job->place->items[0].kind == ALLOCATION_SLICE)
        return PAUSE_SLICE;
    if (job->place->count > 1 || job->tasks > 1)
        return PAUSE_SEVERAL;
    if (job->mps)
        return PAUSE_MPS;
    return job->container ? PAUSE_CONTAINER : PAUSE_POSSIBLE;
}

static enum pause_obstacle find_in_host(const struct pause_subject *job)
{
    if (!pause_driver_suffices(job->driver_version))
        return PAUSE_DRIVER;
    if (job->old_supervisor)
        return PAUSE_SUPERVISOR;
    if (job->barred)
        return PAUSE_BARRED;
    if (!job->proven)
        return PAUSE_UNPROVEN;
    return job->maintenance ? PAUSE_MAINTENANCE : PAUSE_POSSIBLE;
}

enum pause_obstacle pause_find_obstacle(const struct pause_subject *job)
{
    enum pause_obstacle own = find_in_job(job);
    return own ? own : find_in_host(job);
}

static enum pause_step step_while_out(const struct pause_facts *f)
{
    if (f->has_news)
        return PAUSE_STEP_TELL;
    if (f->released)
        return PAUSE_STEP_NONE;
    return f->wants_off ? PAUSE_STEP_RELEASE : PAUSE_STEP_ASK_BACK;
}

static enum pause_step step_on_gpu(const struct pause_facts *f)
{
    if (f->released)
        return PAUSE_STEP_RECLAIM;
    if (f->asked_out)
        return PAUSE_STEP_REFUSED;
    if (f->away || f->has_new_time)
        return PAUSE_STEP_FINISH;
    if (f->has_news)
        return PAUSE_STEP_TELL;
    return f->wants_off ? PAUSE_STEP_ASK_OUT : PAUSE_STEP_NONE;
}

enum pause_step pause_next_step(const struct pause_facts *f)
{
    if (f->failed)
        return PAUSE_STEP_FAIL;
    if (!f->answered)
        return PAUSE_STEP_NONE;
    return f->out ? step_while_out(f) : step_on_gpu(f);
}

uint64_t pause_needed_bytes(const struct pause_room *room, uint64_t bytes)
{
    if (!bytes)
        return 0;
    bool is_alone = room->is_empty && !room->promised_bytes;
    if (is_alone)
        return bytes;
    return bytes + MAX_OF(room->promised_bytes, MARGIN_BYTES + bytes / MARGIN_DIVISOR);
}

bool pause_has_room(const struct pause_room *room, uint64_t bytes)
{
    return room->free_bytes >= pause_needed_bytes(room, bytes);
}

int64_t pause_copy_limit_us(uint64_t bytes)
{
    return COPY_LIMIT_US + (int64_t)(bytes >> 20) * COPY_LIMIT_US_PER_MIB;
}

int64_t pause_leave_us(uint64_t bytes)
{
    return (int64_t)(bytes >> 20) * LEAVE_US_PER_MIB;
}

int64_t pause_return_us(uint64_t bytes)
{
    return (int64_t)(bytes >> 20) * RETURN_US_PER_MIB;
}
