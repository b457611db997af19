/* Services that have every card open, for divvy.yaml's mode_services. */
#include "cmd/divvy/admin/setup.h"

#include <sys/stat.h>

#include "base/cleanup.h"
#include "base/file.h"

/* Whoever asks another of them stands before it: it is stopped first and started last. */
static const char *const monitors[] = { "dcgm-exporter", "nvidia-dcgm-exporter", "nvsm",
                                        "nvidia-dcgm" };

/* Where units lie: systemd.unit(5). */
static const char *const dirs[] = { "/etc/systemd/system", "/usr/local/lib/systemd/system",
                                    "/usr/lib/systemd/system", "/lib/systemd/system" };

/* A unit that is masked is a link to /dev/null. */
static bool is_there(const char *root, const char *name)
{
    for (size_t i = 0; i < sizeof dirs / sizeof *dirs; i++) {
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
    for (size_t i = 0; i < sizeof monitors / sizeof *monitors; i++)
        if (is_there(root, monitors[i]))
            text_addf(&t, "%s%s", t.len ? ", " : "mode_services: [", monitors[i]);
    if (!t.len)
        return NULL;
    text_add(&t, "]");
    return text_take(&t);
}
