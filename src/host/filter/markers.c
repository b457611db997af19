#include "host/filter/markers.h"

#include <fcntl.h>
#include <string.h>

#include "base/file.h"
#include "host/cgroup/device_program.h"
#include "host/filter/discover.h"

#define MARKER_PREFIX DEVICE_PROGRAM_HOST_PREFIX "m"

/* The filter's name ends in a hash, most of which fits after the longer prefix. */
static void marker_name(const char *filter_name, char ret[BPF_OBJ_NAME_LEN])
{
    const char *hash = filter_name[0] ? filter_name + strlen(DEVICE_PROGRAM_HOST_PREFIX) : "";
    (void)snprintf(ret, BPF_OBJ_NAME_LEN, MARKER_PREFIX "%.7s", hash); /* fits */
}

static int open_cgroup(const char *mount, const char *path)
{
    auto_free char *directory = file_under(mount, path);
    return open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

int filter_markers_create_map(int *ret_fd, struct err *e)
{
    return device_program_create_per_cpu_array(FILTER_MARKER_KINDS * FILTER_MARKER_SLOTS, ret_fd,
                                               e);
}

static int attach_to(const char *mount, const char *path, int marker, struct err *e)
{
    auto_close int cgroup = open_cgroup(mount, path);
    if (cgroup < 0)
        return errno == ENOENT ? 0 : err_sys(e, "cannot open the cgroup %s", path);
    struct err why = ERR_INIT;
    int r = device_program_attach(cgroup, marker, -1, &why);
    return r == 0 || r == -ENOENT ? 0 : err_set(e, r, "cgroup %s: %s", path, why.text);
}

static int attach_kind(const struct filter_policy *p, const struct filter_rules *r,
                       enum filter_marker kind, const char *filter_name, int map, struct err *e)
{
    const struct filter_cgroup *cgroups = kind == FILTER_MARKER_LOGIN ? r->logins : r->cgroups;
    size_t cgroup_count = kind == FILTER_MARKER_LOGIN ? r->login_count : r->cgroup_count;
    char name[BPF_OBJ_NAME_LEN];
    size_t count = 0;
    auto_free char *mount = filter_cgroup_mount();
    auto_free struct bpf_insn *insns = filter_marker_program(map, kind, &count);
    auto_close int marker = -1;
    marker_name(filter_name, name);
    int result = device_program_load(name, insns, count, &marker, e);
    for (size_t i = 0; result == 0 && mount && i < cgroup_count; i++)
        if (filter_cgroup_within(cgroups[i].path, p->scope))
            result = attach_to(mount, cgroups[i].path, marker, e);
    return result;
}

int filter_markers_attach(const struct filter_policy *p, const struct filter_rules *r,
                          const char *filter_name, int map, struct err *e)
{
    int result = attach_kind(p, r, FILTER_MARKER_ALLOWED, filter_name, map, e);
    return result < 0 ? result : attach_kind(p, r, FILTER_MARKER_LOGIN, filter_name, map, e);
}

static void detach_from(const char *mount, char *const *paths, const char *keep)
{
    for (; mount && paths && *paths; paths++) {
        auto_close int cgroup = open_cgroup(mount, *paths);
        if (cgroup >= 0)
            (void)device_program_detach_named(cgroup, MARKER_PREFIX, keep, NULL); /* harmless */
    }
}

void filter_markers_detach_stale(const struct filter_policy *p, const char *filter_name)
{
    char keep[BPF_OBJ_NAME_LEN];
    auto_free char *mount = filter_cgroup_mount();
    char **units = filter_unit_cgroups(p->scope ? p->scope : "/");
    marker_name(filter_name, keep);
    detach_from(mount, units, keep);
    detach_from(mount, p->job_cgroups, keep);
    strv_free(units);
}
