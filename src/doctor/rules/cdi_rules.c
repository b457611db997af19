/* Rules about the CDI specifications that describe NVIDIA GPUs to container runtimes. */
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "doctor/rules/rules.h"

#define GENERATE "sudo nvidia-ctk cdi generate --output=%s"

static bool driver_works(const struct facts *f)
{
    return f->driver_queried && !f->driver_code && f->inv.gpu_count;
}

/* docker --gpus works without CDI; Podman requires it. */
static void cdi_missing(const struct facts *f, struct findings *ret)
{
    if (!driver_works(f) || !f->cdi_known || f->cdi || !facts_installed(f, "podman") ||
        !facts_installed(f, "nvidia-ctk"))
        return;
    struct finding *x = finding_add(ret, "Podman containers cannot get a GPU yet");
    finding_why(x, "The NVIDIA Container Toolkit is installed, but there is no CDI file that "
                   "describes the GPUs. 'podman run --device nvidia.com/gpu=all' needs one.");
    finding_next(x, GENERATE, "/etc/cdi/nvidia.yaml");
}

/* Extracts the driver version from a name such as libcuda.so.550.163.01. False if there is none. */
static bool version_in(const char *cdi, char *ret, size_t size)
{
    const char *at = strstr(cdi, "libcuda.so.");
    for (; at; at = strstr(at + 1, "libcuda.so.")) {
        const char *version = at + strlen("libcuda.so.");
        size_t len = strspn(version, "0123456789.");
        if (len < 4 || !memchr(version, '.', len) || len >= size)
            continue;
        memcpy(ret, version, len);
        ret[len] = '\0';
        return true;
    }
    return false;
}

static void cdi_old_driver(const struct facts *f, struct findings *ret)
{
    char version[32];
    if (!driver_works(f) || !f->cdi || !f->module[0] ||
        !version_in(f->cdi, version, sizeof version) || strcmp(version, f->module) == 0)
        return;
    struct finding *x =
        finding_add(ret, "%s is for driver %s, but %s is loaded", f->cdi_path, version, f->module);
    finding_why(x, "It names files that an update has removed, so containers that get a GPU "
                   "through it do not start. Regenerate it:");
    finding_next(x, GENERATE, f->cdi_path);
}

/* Reports a slice that is missing from a specification that names devices by UUID. */
static void cdi_old_slices(const struct facts *f, struct findings *ret)
{
    const char *missing = NULL;
    if (!driver_works(f) || !f->cdi || !strstr(f->cdi, "GPU-"))
        return;
    for (size_t i = 0; i < f->inv.gpu_count; i++) {
        const struct gpu *c = &f->inv.gpus[i].gpu;
        for (size_t k = 0; k < c->slice_count && !facts_is_managed(f, c); k++)
            if (c->slices[k].uuid[0] && !strstr(f->cdi, c->slices[k].uuid))
                missing = c->slices[k].uuid;
    }
    if (!missing)
        return;
    struct finding *x = finding_add(ret, "containers cannot get the slice %s", missing);
    finding_why(x, "%s is older than the current slices. Regenerate it:", f->cdi_path);
    finding_next(x, GENERATE, f->cdi_path);
}

static void docker_outside_jobs(const struct facts *f, struct findings *ret)
{
    if (f->confines == FACT_UNKNOWN || f->personal)
        return;
    struct finding *x = finding_add(ret, "Docker containers can run outside their jobs");
    finding_why(x,
                "%s Those of Compose, SDKs and sudo can always use other jobs' GPUs and outlive "
                "the job. They are listed as unmanaged processes:",
                f->confines == FACT_YES ? "Containers of a plain 'docker run' stay in their job."
                                        : "To keep those of 'docker run' in their job, set "
                                          "'confine_containers: on' in divvy.yaml.");
    finding_next(x, "divvy gpus");
}

static void docker_down(const struct facts *f, struct findings *ret)
{
    if (!f->docker_is_down)
        return;
    struct finding *x = finding_add(ret, "Docker is not running");
    finding_why(x, "Batch jobs with a Docker container wait for it, for up to a day. Jobs that "
                   "call 'docker run' themselves fail.");
    finding_next(x, "sudo systemctl start docker");
}

const struct rule container_rules[] = {
    { "cdi-old-driver", SEVERITY_TROUBLE, cdi_old_driver },
    { "cdi-old-slices", SEVERITY_TROUBLE, cdi_old_slices },
    { "cdi-missing", SEVERITY_NOTE, cdi_missing },
    { "docker-down", SEVERITY_TROUBLE, docker_down },
    { "docker-outside-jobs", SEVERITY_ADVICE, docker_outside_jobs },
    { NULL },
};
