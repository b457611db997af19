/* Extracts the GPU-related lines from logs. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/file.h"
#include "base/macros.h"
#include "doctor/gather.h"

#define LOG_MAX (8u << 20)
#define RECORD_MAX 8192u /* the kernel's limit */

void log_filter_gpu_lines(const char *text, struct text *ret)
{
    static const char *const words[] = { "nvidia",   "nvrm", "xid", "nouveau", "nvlink",
                                         "nvswitch", "gpu",  "mig", "driver",  "cdi" };
    while (*text) {
        size_t len = strcspn(text, "\n");
        auto_free char *line = text_fmt("%.*s", (int)len, text);
        bool about = false;
        for (size_t i = 0; i < ARRAY_LEN(words) && !about; i++)
            about = strcasestr(line, words[i]) != NULL;
        if (about)
            text_addf(ret, "%s\n", line);
        text += len + (text[len] == '\n');
    }
}

/* A record is "4,1203,98765432,-;NVRM: Xid …": level, sequence, microseconds since boot, text. */
void gather_kernel_log(const char *root, struct text *ret)
{
    const char *given = root ? root : getenv("DIVVY_DRIVER_ROOT");
    auto_free char *path = file_under(given && given[0] ? given : "/", "/dev/kmsg");
    auto_close int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    AUTO(text) struct text all = TEXT_INIT;
    char record[RECORD_MAX];
    while (fd >= 0 && all.len < LOG_MAX) {
        ssize_t n = read(fd, record, sizeof record);
        if (n < 0 && errno == EPIPE)
            continue; /* records were overwritten while reading */
        if (n <= 0)
            break;
        text_addn(&all, record, (size_t)n);
    }
    log_filter_gpu_lines(all.buf, ret);
}
