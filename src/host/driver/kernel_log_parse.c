#include "host/driver/kernel_log_parse.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define XID_OFF_THE_BUS 79u
#define XID_MAX 1000000u
#define BY_PROGRAMS 8u /* levels from here on are of lines that a program wrote there */

static bool take(const char **s, const char *word)
{
    size_t len = strlen(word);
    bool is = strncmp(*s, word, len) == 0;
    *s += is ? len : 0;
    return is;
}

static bool take_number(const char **s, int base, uint64_t max, uint64_t *ret)
{
    const char *digits = base == 16 ? "0123456789abcdefABCDEF" : "0123456789";
    size_t len = strspn(*s, digits);
    char *end;
    errno = 0;
    uint64_t n = len ? strtoull(*s, &end, base) : 0;
    if (!len || errno || end != *s + len || n > max)
        return false;
    *s += len;
    *ret = n;
    return true;
}

/* "4,1203,": level and number. */
static bool take_head(const char **s, uint64_t *ret_level, uint64_t *ret_number)
{
    return take_number(s, 10, UINT32_MAX, ret_level) && take(s, ",") &&
           take_number(s, 10, INT64_MAX - 1, ret_number) && take(s, ",");
}

/* "0000:18:00", and ".0" or nothing behind it. */
static bool take_address(const char **s, char ret[GPU_BUS_ID_SIZE])
{
    uint64_t domain, bus, device, function;
    if (!take_number(s, 16, UINT32_MAX, &domain) || !take(s, ":") ||
        !take_number(s, 16, 0xff, &bus) || !take(s, ":") || !take_number(s, 16, 0x1f, &device) ||
        (take(s, ".") && !take_number(s, 16, 7, &function)))
        return false;
    (void)snprintf(ret, GPU_BUS_ID_SIZE, "%08" PRIX64 ":%02" PRIX64 ":%02" PRIX64 ".0", domain, bus,
                   device); /* 16 bytes */
    return true;
}

static bool take_instance(const char **s, const char *word, uint32_t *ret)
{
    uint64_t n;
    if (!take(s, word))
        return true; /* the whole card, or all of the GPU instance */
    if (!take_number(s, 10, 1000, &n))
        return false;
    *ret = (uint32_t)n;
    return true;
}

static pid_t read_pid(const char *s)
{
    uint64_t pid;
    if (!take(&s, ", pid="))
        return 0;
    (void)take(&s, "'"); /* there or not */
    return take_number(&s, 10, INT32_MAX, &pid) ? (pid_t)pid : 0;
}

enum event_severity kernel_line_severity(const char *text)
{
    enum event_severity severity = EVENT_UNRATED;
    /* The last word counts: a process name, which its user chooses, comes before it. */
    for (const char *s = text; (s = strchr(s, ' '));) {
        s++;
        if (take(&s, "Nonfatal") || take(&s, "Non-fatal"))
            severity = EVENT_NONFATAL;
        else if (take(&s, "Fatal"))
            severity = EVENT_ERROR;
    }
    return severity;
}

/* "(PCI:0000:01:00 GPU-I:05 GPU-CI:00): 94, pid=7194, …" */
static bool read_xid(const char *s, struct driver_event *ev)
{
    if (!take(&s, "("))
        return false;
    (void)take(&s, "PCI:"); /* there or not */
    if (!take_address(&s, ev->bus_id) || !take_instance(&s, " GPU-I:", &ev->gi) ||
        !take_instance(&s, " GPU-CI:", &ev->ci) || !take(&s, "): ") ||
        !take_number(&s, 10, XID_MAX, &ev->xid) || !ev->xid)
        return false;
    ev->pid = read_pid(s);
    if (kernel_line_severity(s) == EVENT_NONFATAL)
        ev->severity = EVENT_NONFATAL;
    return true;
}

/* "3: SXid (PCI:0000:05:00.0): 12028, Non-fatal, …"; lines without a severity only add data. */
static bool read_sxid(const char *s, struct driver_event *ev)
{
    uint64_t index;
    ev->nvswitch = true;
    return take_number(&s, 10, UINT32_MAX, &index) && take(&s, ": SXid ") &&
           kernel_line_severity(s) != EVENT_UNRATED && read_xid(s, ev);
}

static bool read_lost(const char *s, struct driver_event *ev)
{
    ev->xid = XID_OFF_THE_BUS;
    return take_address(&s, ev->bus_id) && take(&s, ": GPU has fallen off the bus");
}

bool kernel_line_sequence(const char *line, uint64_t *ret)
{
    uint64_t level;
    return take_head(&line, &level, ret);
}

bool kernel_line_fault(const char *line, struct driver_event *ret)
{
    struct driver_event ev = { .gi = NOT_AN_INSTANCE,
                               .ci = NOT_AN_INSTANCE,
                               .severity = EVENT_ERROR };
    uint64_t level, number;
    const char *s = line;
    if (!take_head(&s, &level, &number) || level >= BY_PROGRAMS)
        return false;
    s += strcspn(s, ";");
    bool is = false;
    if (take(&s, ";NVRM: Xid "))
        is = read_xid(s, &ev);
    else if (take(&s, ";NVRM: GPU "))
        is = read_lost(s, &ev);
    else if (take(&s, ";nvidia-nvswitch"))
        is = read_sxid(s, &ev);
    if (is)
        *ret = ev;
    return is;
}
