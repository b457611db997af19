#include "doctor/host_report.h"

#include <fcntl.h>
#include <glob.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/utsname.h>

#include "base/cleanup.h"
#include "base/file.h"

#define PROC_BYTES_MAX (1u << 20)

static const char *driver_root(void)
{
    const char *root = getenv("DIVVY_DRIVER_ROOT");
    return root && strcmp(root, "/") != 0 ? root : "";
}

/* Empty if it cannot be read. The caller frees it. */
static char *read_under(const char *root, const char *name)
{
    auto_free char *path = file_under(root, name);
    char *text = NULL;
    return file_read(AT_FDCWD, path, PROC_BYTES_MAX, &text, NULL, NULL) < 0 ? text_dup("") : text;
}

static void add_capabilities(struct text *ret)
{
    auto_free char *status = read_under("", "/proc/self/status");
    char *rest = status;
    for (const char *line; (line = strsep(&rest, "\n"));)
        if (text_starts(line, "Cap") || text_starts(line, "Seccomp:"))
            text_addf(ret, "%s\n", line);
}

static void add_nodes(struct text *ret)
{
    auto_free char *pattern = file_under(driver_root(), "/dev/{nvidia*,nvidia*/*,dri/*,dxg}");
    glob_t found;
    if (glob(pattern, GLOB_BRACE, NULL, &found) != 0)
        return;
    for (size_t i = 0; i < found.gl_pathc; i++) {
        struct stat st;
        if (stat(found.gl_pathv[i], &st) == 0 && !S_ISDIR(st.st_mode))
            text_addf(ret, "%s %u:%u mode %04o\n", found.gl_pathv[i] + strlen(driver_root()),
                      major(st.st_rdev), minor(st.st_rdev), st.st_mode & 07777);
    }
    globfree(&found);
}

void host_describe(const struct facts *f, struct text *ret)
{
    auto_free char *devices = read_under(driver_root(), "/proc/devices");
    struct utsname name;
    text_addf(ret, "Architecture:\t%s\n", uname(&name) == 0 ? name.machine : "unknown");
    text_addf(ret, "Container:\t%s\n",
              f->contained == FACT_YES  ? "yes"
              : f->contained == FACT_NO ? "no"
                                        : "unknown");
    text_addf(ret, "Superuser:\t%s\n", f->root ? "yes" : "no");
    add_capabilities(ret);
    text_add(ret, "\nDevice nodes:\n");
    add_nodes(ret);
    text_addf(ret, "\n/proc/devices:\n%s", devices);
}

uint64_t host_total_memory_bytes(void)
{
    auto_free char *meminfo = read_under(driver_root(), "/proc/meminfo");
    uint64_t kib = 0;
    return sscanf(meminfo, "MemTotal: %" SCNu64, &kib) == 1 ? kib * 1024 : 0;
}
