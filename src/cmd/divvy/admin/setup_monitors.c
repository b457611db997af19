/* Finds installed services that keep every GPU open, for mode_services in divvy.yaml. */
#include "cmd/divvy/admin/setup.h"

#include <sys/stat.h>

#include "base/cleanup.h"
#include "base/file.h"
#include "base/macros.h"

/* A client precedes the service that it uses, so it is stopped first and started last. */
static const char *const monitors[] = { "dcgm-exporter", "nvidia-dcgm-exporter", "nvsm",
                                        "nvidia-dcgm" };

/* The unit search path; see systemd.unit(5). */
static const char *const dirs[] = { "/etc/systemd/system", "/usr/local/lib/systemd/system",
                                    "/usr/lib/systemd/system", "/lib/systemd/system" };

/* A masked unit is a link to /dev/null, and counts as not installed. */
static bool is_installed(const char *root, const char *name)
{
    for (size_t i = 0; i < ARRAY_LEN(dirs); i++) {
        struct stat st;
        auto_free char *below = text_fmt("%s/%s.service", dirs[i], name);
        auto_free char *path = file_under(root, below);
        if (stat(path, &st) == 0)
            return S_ISREG(st.st_mode);
    }
    return false;
}

char *setup_monitors(const char *root)
{
    AUTO(text) struct text t = TEXT_INIT;
    for (size_t i = 0; i < ARRAY_LEN(monitors); i++)
        if (is_installed(root, monitors[i]))
            text_addf(&t, "%s%s", t.len ? ", " : "mode_services: [", monitors[i]);
    if (!t.len)
        return NULL;
    text_add(&t, "]");
    return text_take(&t);
}
