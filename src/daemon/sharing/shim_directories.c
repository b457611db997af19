/* Creates, updates and removes the shim directories of attempts. */
#include "daemon/daemon.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/file.h"
#include "base/log.h"
#include "base/paths.h"
#include "base/strv.h"
#include "daemon/gpus/gpus.h"
#include "daemon/jobs/jobs.h"
#include "daemon/sharing/shim_internal.h"
#include "host/shimdir/pod_mounts.h"

#define JOB_PREFIX "job."

/* ---- the list of directories ---- */

const char *shim_root(const struct daemon *d)
{
    return d->shim->root;
}

char *shim_job_name(const struct job *j)
{
    return text_fmt(JOB_PREFIX "%" PRIu64 ".%" PRIu32, j->id, j->attempt->number);
}

/* A name that is not a job's gets no ID, so shim_update removes it. */
static struct shim_directory *remember(struct shim_state *s, const char *name)
{
    struct shim_directory dir = { .name = text_dup(name) };
    if (text_starts(name, JOB_PREFIX))
        (void)jobdir_parse_name(name + strlen(JOB_PREFIX), &dir.job_id, &dir.attempt);
    ARRAY_ROOM(s->directories, s->directory_alloc, s->directory_count + 1);
    s->directories[s->directory_count] = dir;
    return &s->directories[s->directory_count++];
}

static void forget(struct shim_state *s, struct shim_directory *dir)
{
    free(dir->name);
    free(dir->shares);
    *dir = s->directories[--s->directory_count];
}

static void remove_directory(struct daemon *d, struct shim_directory *dir)
{
    struct err e = ERR_INIT;
    if (shimdir_remove(d->shim->root, dir->name, &e) < 0) /* the next divvyd tries again */
        log_line(LOG_WARN, "%s", e.text);
    forget(d->shim, dir);
    gpus_invalidate(d);
}

struct shim_directory *shim_job_directory(const struct job *j)
{
    const struct shim_state *s = j->daemon->shim;
    for (size_t i = 0; s && j->attempt && i < s->directory_count; i++)
        if (s->directories[i].job_id == j->id && s->directories[i].attempt == j->attempt->number)
            return &s->directories[i];
    return NULL;
}

struct shim_share *shim_directory_share(struct shim_directory *dir, const char *gpu_uuid)
{
    for (size_t i = 0; i < dir->share_count; i++)
        if (strcmp(dir->shares[i].gpu_uuid, gpu_uuid) == 0)
            return &dir->shares[i];
    ARRAY_ROOM(dir->shares, dir->share_alloc, dir->share_count + 1);
    struct shim_share *share = &dir->shares[dir->share_count++];
    *share = (struct shim_share){};
    text_fit(share->gpu_uuid, sizeof share->gpu_uuid, gpu_uuid);
    return share;
}

void shim_open(struct daemon *d)
{
    struct err e = ERR_INIT;
    char **names = NULL;
    d->shim = mem_new(sizeof *d->shim);
    d->shim->root = file_under(d->paths.root, PATH_SHIM_DIR);
    if (shimdir_list(d->shim->root, NULL, &names, &e) < 0)
        log_line(LOG_ERROR, "%s", e.text);
    for (char **name = names; name && *name; name++)
        if (!text_starts(*name, SHIM_POD_PREFIX))
            (void)remember(d->shim, *name);
    strv_free(names);
}

void shim_close(struct daemon *d)
{
    struct shim_state *s = take_ptr(d->shim);
    for (size_t i = s->directory_count; i > 0; i--)
        forget(s, &s->directories[i - 1]);
    free(s->directories);
    shim_libraries_done(&s->libraries);
    strv_free(s->container_paths);
    free(s->root);
    free(s);
}

/* ---- limits ---- */

static struct shimdir_limits limits_of(const struct daemon *d, const struct job *j,
                                       const struct allocation *share)
{
    const struct gpu_record *m = gpus_find(d, share->gpu_uuid);
    struct config_gpu gpu = divvyd_config_gpu(&d->config, share->gpu_uuid, m ? m->row.bus_id : "");
    struct shimdir_limits l = { .mem_bytes = share->mem_bytes,
                                .compute_ppm = share->guarantee_ppm,
                                .max_bytes = share->mem_max_bytes };
    l.ceiling_bytes = job_share_ceiling_bytes(j, job_share_index(j, share->gpu_uuid));
    l.flags |= d->config.sharing.strict ? SHIM_STRICT : 0;
    l.flags |= gpu.sharing.hard ? SHIM_HARD : 0;
    l.flags |= share->mps ? SHIM_UNSCHEDULED : 0;
    l.flags |= j->attempt->gpu_memory_enforced ? SHIM_DRIVER_ENFORCES : 0;
    return l;
}

static bool same_limits(const struct shimdir_limits *a, const struct shimdir_limits *b)
{
    return a->mem_bytes == b->mem_bytes && a->ceiling_bytes == b->ceiling_bytes &&
           a->compute_ppm == b->compute_ppm && a->flags == b->flags && a->max_bytes == b->max_bytes;
}

static int write_limits(struct daemon *d, struct shim_directory *dir, const struct job *j,
                        const struct allocation *allocation, struct err *e)
{
    struct shim_share *share = shim_directory_share(dir, allocation->gpu_uuid);
    struct shimdir_limits limits = limits_of(d, j, allocation);
    if (same_limits(&limits, &share->limits))
        return 0;
    int r = shimdir_set_limits(d->shim->root, dir->name, share->gpu_uuid, &limits, e);
    if (r == 0)
        share->limits = limits;
    else if (!share->failed)
        log_line(LOG_ERROR, "cannot change the limits of %s: %s", dir->name, e->text);
    share->failed = r < 0;
    return r;
}

/* After the state is reloaded, only `started` can tell whether the driver enforces the limits. */
static void update_job(struct shim_directory *dir, const struct job *j)
{
    const struct placement *p = &j->attempt->place;
    if (j->state != JOB_STARTING && !j->attempt->supervisor)
        return;
    for (size_t i = 0; i < p->count; i++) {
        struct err e = ERR_INIT;
        if (p->items[i].shim) /* a failure is logged and retried */
            (void)write_limits(j->daemon, dir, j, &p->items[i].part, &e);
    }
}

void shim_update(struct daemon *d)
{
    for (size_t i = d->shim->directory_count; i > 0; i--) {
        struct shim_directory *dir = &d->shim->directories[i - 1];
        const struct job *j = dir->job_id ? jobs_find(d, dir->job_id) : NULL;
        if (j && j->attempt && j->attempt->number == dir->attempt && !job_state_ended(j->state))
            update_job(dir, j);
        else
            remove_directory(d, dir);
    }
}

/* ---- jobs ---- */

static bool uses_shim(const struct placement *p)
{
    for (size_t i = 0; i < p->count; i++)
        if (p->items[i].shim)
            return true;
    return false;
}

static int create_for_job(struct job *j, const struct shim_libraries *l, bool container,
                          struct err *e)
{
    struct daemon *d = j->daemon;
    const struct placement *p = &j->attempt->place;
    auto_free char *name = shim_job_name(j);
    auto_free struct shimdir_gpu *gpus = mem_new((p->count + 1) * sizeof *gpus);
    struct shimdir_spec spec = { .name = name,
                                 .uid = j->uid,
                                 .any_inner_user = container,
                                 .injection = container ? SHIMDIR_MOUNT : SHIMDIR_SEARCH_PATH,
                                 .proxy_dir = l->proxies,
                                 .driver_cuda = l->cuda,
                                 .driver_nvml = l->nvml,
                                 .gpus = gpus };
    for (size_t i = 0; i < p->count; i++)
        if (p->items[i].shim)
            gpus[spec.gpu_count++] =
                (struct shimdir_gpu){ p->items[i].gpu_uuid, limits_of(d, j, &p->items[i].part) };
    int r = shimdir_create(d->shim->root, &spec, e);
    if (r < 0)
        return r;
    if (!shim_job_directory(j))
        (void)remember(d->shim, name);
    j->attempt->shim = (struct jobdir_shim){ .directory = file_under(d->shim->root, name),
                                             .libraries = shim_libraries_copy(l) };
    return 0;
}

static int prepare_first_launch(struct job *j, struct err *e)
{
    struct daemon *d = j->daemon;
    AUTO(job_spec) struct job_spec spec = {};
    struct shim_directory *left = shim_job_directory(j);
    if (left) /* divvyd was killed before it wrote spec.json */
        remove_directory(d, left);
    int r = shim_find_libraries(d, e);
    if (r == 0)
        r = store_run_spec(d->store, j->id, &spec, e);
    return r < 0 ? r : create_for_job(j, &d->shim->libraries, spec.container.image, e);
}

/* spec.json is written once, so it decides when a launch is repeated, as after a reboot. */
static int prepare_launch(struct job *j, struct err *e)
{
    AUTO(jobdir_spec) struct jobdir_spec spec = {};
    auto_close int dir = -1;
    if (jobdir_open(j->daemon->paths.jobs, j->id, j->attempt->number, &dir, NULL) < 0 ||
        jobdir_read_spec(dir, &spec, NULL) < 0)
        return prepare_first_launch(j, e);
    if (!spec.shim.directory)
        return 0;
    return create_for_job(j, &spec.shim.libraries, spec.job.container.image, e);
}

void shim_prepare_launch(struct job *j)
{
    struct err e = ERR_INIT;
    struct attempt *a = j->attempt;
    if (!a || !a->launch || job_state_ended(j->state) || !uses_shim(&a->place))
        return;
    jobdir_shim_done(&a->shim);
    free(take_ptr(a->shim_error));
    if (prepare_launch(j, &e) < 0) {
        a->shim_error = mem_new(sizeof e);
        *a->shim_error = e;
    }
}
