/* Containers: the files that tell runtimes what an NVIDIA GPU is (CDI). */
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "doctor/rules/rules.h"

#define GENERATE "sudo nvidia-ctk cdi generate --output=%s"

static bool works(const struct facts *f)
{
    return f->asked && !f->driver_code && f->inv.gpu_count;
}

/* docker --gpus does without; Podman has no other way. */
static void cdi_missing(const struct facts *f, struct findings *ret)
{
    if (!works(f) || !f->cdi_known || f->cdi || !facts_installed(f, "podman") ||
        !facts_installed(f, "nvidia-ctk"))
        return;
    struct finding *x = finding_add(ret, "containers of Podman cannot get a GPU yet");
    finding_why(x, "The NVIDIA Container Toolkit is here, but not the file that describes the GPUs "
                   "(CDI). 'podman run --device nvidia.com/gpu=all' needs it.");
    finding_next(x, GENERATE, "/etc/cdi/nvidia.yaml");
}

/* The driver's version in a name such as libcuda.so.550.163.01; false: there is none. */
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
    if (!works(f) || !f->cdi || !f->module[0] || !version_in(f->cdi, version, sizeof version) ||
        strcmp(version, f->module) == 0)
        return;
    struct finding *x =
        finding_add(ret, "%s is of driver %s, and %s is loaded", f->cdi_path, version, f->module);
    finding_why(x, "It names files that an update has removed, so containers that get a GPU "
                   "through it do not start. Make it again:");
    finding_next(x, GENERATE, f->cdi_path);
}

/* Does the file call slices by UUID at all, and has it other ones than the cards? */
static void cdi_old_slices(const struct facts *f, struct findings *ret)
{
    const char *missing = NULL;
    if (!works(f) || !f->cdi || !strstr(f->cdi, "GPU-"))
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
    finding_why(x,
                "%s was made before the cards were cut as they are. Make it again:", f->cdi_path);
    finding_next(x, GENERATE, f->cdi_path);
}

const struct rule container_rules[] = {
    { "cdi-old-driver", SEVERITY_TROUBLE, cdi_old_driver },
    { "cdi-old-slices", SEVERITY_TROUBLE, cdi_old_slices },
    { "cdi-missing", SEVERITY_NOTE, cdi_missing },
    { NULL },
};
