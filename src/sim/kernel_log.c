#include "sim/kernel_log.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/cleanup.h"
#include "base/clock.h"
#include "base/file.h"
#include "base/macros.h"
#include "host/nvml/nvml.h"

static const struct {
    uint64_t xid;
    const char *words;
} messages[] = {
    { 13, "Graphics SM Warp Exception on (GPC 0, TPC 0, SM 0): Out Of Range Address" },
    { 31, "Ch 00000008, intr 00000000. MMU Fault: ENGINE GRAPHICS GPCCLIENT_T1_0 faulted" },
    { 48, "An uncorrectable double bit error (DBE) has been detected on GPU" },
    { 63, "Row Remapper: New row marked for remapping, reset gpu to activate" },
    { 64, "Row Remapper: Unable to remap row" },
    { 79, "GPU has fallen off the bus." },
    { 94, "Contained: CE User Channel (0x9). RST: No, D-RST: No" },
    { 95, "Uncontained: LTC TAG (0x2,0x0). RST: Yes, D-RST: No" },
    { 119, "Timeout after 6s of waiting for RPC response from GPU GSP!" },
};

static const char *xid_message(uint64_t xid)
{
    for (size_t i = 0; i < ARRAY_LEN(messages); i++)
        if (messages[i].xid == xid)
            return messages[i].words;
    return "Ch 00000008";
}

/* The command name of a process, or "<unknown>" if it has exited. */
static char *name_of(uint32_t pid)
{
    auto_free char *path = text_fmt("/proc/%" PRIu32 "/comm", pid);
    char *name = NULL;
    if (!pid || file_read(AT_FDCWD, path, 64, &name, NULL, NULL) < 0)
        return text_dup("<unknown>");
    name[strcspn(name, "\n")] = '\0';
    return name;
}

/* Sequence numbers are file offsets, so they increase with each line. */
struct log_writer {
    struct text t;
    off_t size; /* of the file, before `t` is appended */
};

static void begin(struct log_writer *w, const char *module)
{
    text_addf(&w->t, "4,%" PRId64 ",%" PRId64 ",-;%s: ", (int64_t)w->size + (int64_t)w->t.len + 1,
              clock_now().boot_us, module);
}

static void add_xid(struct log_writer *w, const struct sim_gpu *c, const struct sim_event *ev)
{
    auto_free char *name = name_of(ev->pid);
    begin(w, "NVRM");
    text_addf(&w->t, "Xid (PCI:%04x:%02x:%02x", c->pci_domain, c->pci_bus, c->pci_device);
    if (ev->gi != SIM_NO_INSTANCE)
        text_addf(&w->t, " GPU-I:%02u", ev->gi);
    if (ev->ci != SIM_NO_INSTANCE)
        text_addf(&w->t, " GPU-CI:%02u", ev->ci);
    text_addf(&w->t, "): %" PRIu64 ", ", ev->data);
    if (ev->severity) {
        text_addf(&w->t,
                  "%s XC0 i0 Link 00 (0x00000000 0x00000000 0x00000000 0x00000000 0x00000000 "
                  "0x00000000)\n",
                  ev->severity == SIM_SEVERITY_FATAL ? "NETIR_LINK_EVT Fatal"
                                                     : "RLW_RXPIPE Nonfatal");
        return;
    }
    if (ev->pid)
        text_addf(&w->t, "pid=%" PRIu32, ev->pid);
    else
        text_add(&w->t, "pid='<unknown>'");
    text_addf(&w->t, ", name=%s, %s\n", name, xid_message(ev->data));
}

static void add_sxid(struct log_writer *w, const struct sim_event *ev)
{
    begin(w, "nvidia-nvswitch0");
    text_addf(&w->t, "SXid (PCI:0000:f0:00.0): %" PRIu64 ", %s, Link %02u simulated error\n",
              ev->data, ev->severity == SIM_SEVERITY_FATAL ? "Fatal" : "Non-fatal", ev->gpu);
}

static void add_lost(struct log_writer *w, const struct sim_gpu *c)
{
    begin(w, "NVRM");
    text_addf(&w->t, "GPU %04x:%02x:%02x.0: GPU has fallen off the bus.\n", c->pci_domain,
              c->pci_bus, c->pci_device);
}

static void add_all(struct log_writer *w, const struct sim_state *before,
                    const struct sim_state *after)
{
    for (uint64_t seq = before->last_event + 1; seq <= after->last_event; seq++) {
        const struct sim_event *ev = &after->events[seq % SIM_EVENTS_MAX];
        if (ev->seq == seq && ev->type == nvmlEventTypeXidCriticalError)
            add_xid(w, &after->gpus[ev->gpu], ev);
        if (ev->seq == seq && ev->type == SIM_EVENT_SXID)
            add_sxid(w, ev);
    }
    for (uint32_t i = 0; i < after->gpu_count; i++)
        if (after->gpus[i].faults & ~before->gpus[i].faults & SIM_FAULT_LOST)
            add_lost(w, &after->gpus[i]);
}

int kernel_log_faults(const struct machine *m, const struct sim_state *before,
                      const struct sim_state *after, struct err *e)
{
    struct stat st;
    struct log_writer w = { .t = TEXT_INIT };
    auto_free char *path = text_fmt("%s/root/dev/kmsg", machine_dir(m));
    auto_close int log = open(path, O_WRONLY | O_APPEND | O_CLOEXEC);
    if (log < 0 || fstat(log, &st) < 0)
        return err_sys(e, "cannot write %s", path);
    w.size = st.st_size;
    add_all(&w, before, after);
    int rc = w.t.len ? file_write_all(log, w.t.buf, w.t.len, e) : 0;
    text_done(&w.t);
    return rc;
}
