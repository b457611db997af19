#include "host/driver/kernel_log_parse.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define XID_OFF_THE_BUS 79u
#define XID_MAX 1000000u
#define USER_SPACE_LEVEL 8u /* higher levels mark records written from user space */

static bool consume(const char **s, const char *word)
{
    size_t len = strlen(word);
    bool is = strncmp(*s, word, len) == 0;
    *s += is ? len : 0;
    return is;
}

static bool parse_number(const char **s, int base, uint64_t max, uint64_t *ret)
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

/* Parses the level and sequence number: "4,1203,". */
static bool parse_header(const char **s, uint64_t *ret_level, uint64_t *ret_number)
{
    return parse_number(s, 10, UINT32_MAX, ret_level) && consume(s, ",") &&
           parse_number(s, 10, INT64_MAX - 1, ret_number) && consume(s, ",");
}

/* Parses a PCI address: "0000:18:00", optionally followed by ".0". */
static bool parse_address(const char **s, char ret[GPU_BUS_ID_SIZE])
{
    uint64_t domain, bus, device, function;
    if (!parse_number(s, 16, UINT32_MAX, &domain) || !consume(s, ":") ||
        !parse_number(s, 16, 0xff, &bus) || !consume(s, ":") ||
        !parse_number(s, 16, 0x1f, &device) ||
        (consume(s, ".") && !parse_number(s, 16, 7, &function)))
        return false;
    (void)snprintf(ret, GPU_BUS_ID_SIZE, "%08" PRIX64 ":%02" PRIX64 ":%02" PRIX64 ".0", domain, bus,
                   device); /* 16 bytes */
    return true;
}

static bool parse_instance(const char **s, const char *word, uint32_t *ret)
{
    uint64_t n;
    if (!consume(s, word))
        return true; /* the whole GPU, or the whole GPU instance */
    if (!parse_number(s, 10, 1000, &n))
        return false;
    *ret = (uint32_t)n;
    return true;
}

static pid_t read_pid(const char *s)
{
    uint64_t pid;
    if (!consume(&s, ", pid="))
        return 0;
    (void)consume(&s, "'"); /* optional */
    return parse_number(&s, 10, INT32_MAX, &pid) ? (pid_t)pid : 0;
}

enum event_severity kernel_line_severity(const char *text)
{
    enum event_severity severity = EVENT_UNRATED;
    /* The last word counts: a process name, which its user chooses, comes before it. */
    for (const char *s = text; (s = strchr(s, ' '));) {
        s++;
        if (consume(&s, "Nonfatal") || consume(&s, "Non-fatal"))
            severity = EVENT_NONFATAL;
        else if (consume(&s, "Fatal"))
            severity = EVENT_ERROR;
    }
    return severity;
}

/* "(PCI:0000:01:00 GPU-I:05 GPU-CI:00): 94, pid=7194, …" */
static bool read_xid(const char *s, struct driver_event *ev)
{
    if (!consume(&s, "("))
        return false;
    (void)consume(&s, "PCI:"); /* optional */
    if (!parse_address(&s, ev->bus_id) || !parse_instance(&s, " GPU-I:", &ev->gi) ||
        !parse_instance(&s, " GPU-CI:", &ev->ci) || !consume(&s, "): ") ||
        !parse_number(&s, 10, XID_MAX, &ev->xid) || !ev->xid)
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
    return parse_number(&s, 10, UINT32_MAX, &index) && consume(&s, ": SXid ") &&
           kernel_line_severity(s) != EVENT_UNRATED && read_xid(s, ev);
}

static bool read_lost(const char *s, struct driver_event *ev)
{
    ev->xid = XID_OFF_THE_BUS;
    return parse_address(&s, ev->bus_id) && consume(&s, ": GPU has fallen off the bus");
}

bool kernel_line_sequence(const char *line, uint64_t *ret)
{
    uint64_t level;
    return parse_header(&line, &level, ret);
}

bool kernel_line_fault(const char *line, struct driver_event *ret)
{
    struct driver_event ev = { .gi = NOT_AN_INSTANCE,
                               .ci = NOT_AN_INSTANCE,
                               .severity = EVENT_ERROR };
    uint64_t level, number;
    const char *s = line;
    if (!parse_header(&s, &level, &number) || level >= USER_SPACE_LEVEL)
        return false;
    s += strcspn(s, ";");
    bool is = false;
    if (consume(&s, ";NVRM: Xid "))
        is = read_xid(s, &ev);
    else if (consume(&s, ";NVRM: GPU "))
        is = read_lost(s, &ev);
    else if (consume(&s, ";nvidia-nvswitch"))
        is = read_sxid(s, &ev);
    if (is)
        *ret = ev;
    return is;
}
