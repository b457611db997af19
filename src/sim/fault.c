/* Fault injection for `divvy-sim fault`: parsing, effects on a GPU, and recovery. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/macros.h"
#include "host/nvml/nvml.h"
#include "sim/machine_state.h"

#define XID_OFF_THE_BUS 79U
#define PID_MAX 4194304U /* the kernel's limit */

enum { RECOVERY_IMEX = 5, RECOVERY_BUS_RESET, RECOVERY_SYSTEM_REBOOT };

static const struct {
    const char *word;
    uint32_t bit;
} fault_words[] = {
    { "lost", SIM_FAULT_LOST },
    { "in-use", SIM_FAULT_IN_USE },
    { "slices-in-use", SIM_FAULT_SLICES_IN_USE },
    { "reset-required", SIM_FAULT_RESET_REQUIRED },
    { "destroy-lies", SIM_FAULT_DESTROY_LIES },
    { "hang", SIM_FAULT_HANG },
    { "passthrough", SIM_FAULT_PASSTHROUGH },
    { "nvlink", SIM_FAULT_NVLINK },
    { "remap-pending", SIM_FAULT_REMAP_PENDING },
    { "remap-failed", SIM_FAULT_REMAP_FAILED },
    { "hot", SIM_FAULT_HOT },
    { "power-brake", SIM_FAULT_POWER_BRAKE },
    { "seen-by-all", SIM_FAULT_SEEN_BY_ALL },
    { "open-to-all", SIM_FAULT_OPEN_TO_ALL },
    { "half-memory", SIM_FAULT_HALF_MEMORY },
    { "extra-memory", SIM_FAULT_EXTRA_MEMORY },
    { "no-events", SIM_FAULT_NO_EVENTS },
    { "no-memory-limits", SIM_FAULT_NO_LIMITS },
    { "no-controller", SIM_FAULT_NO_CONTROLLER },
    { "no-process-memory", SIM_FAULT_NO_PROCESS_MEMORY },
    { "host-pids", SIM_FAULT_HOST_PIDS },
    { "no-admin", SIM_FAULT_NO_ADMIN },
    { "nvswitch", SIM_FAULT_NVSWITCH },
    { "retire-pending", SIM_FAULT_RETIRE_PENDING },
    { "wrong-results", SIM_FAULT_WRONG_RESULTS },
    { "stale-mig", SIM_FAULT_STALE_MIG },
    { "no-mps", SIM_FAULT_NO_MPS },
    { "unlicensed", SIM_FAULT_UNLICENSED },
};

static const char *const recovery_words[] = {
    [NVML_GPU_RECOVERY_NONE] = "none",
    [NVML_GPU_RECOVERY_RESET] = "reset",
    [NVML_GPU_RECOVERY_REBOOT] = "reboot",
    [NVML_GPU_RECOVERY_DRAIN_P2P] = "drain-p2p",
    [NVML_GPU_RECOVERY_DRAIN_AND_RESET] = "drain-and-reset",
    [RECOVERY_IMEX] = "imex",
    [RECOVERY_BUS_RESET] = "bus-reset",
    [RECOVERY_SYSTEM_REBOOT] = "system-reboot",
};

static const char *const fabric_words[] = {
    [SIM_FABRIC_READY] = "fabric:ready",
    [SIM_FABRIC_NOT_STARTED] = "fabric:not-started",
    [SIM_FABRIC_IN_PROGRESS] = "fabric:in-progress",
    [SIM_FABRIC_FAILED] = "fabric:failed",
};

static const char *const call_words[SIM_CHECKPOINT_CALLS] = {
    [SIM_CALL_LOCK] = "lock",           [SIM_CALL_CHECKPOINT] = "checkpoint",
    [SIM_CALL_RESTORE] = "restore",     [SIM_CALL_UNLOCK] = "unlock",
    [SIM_CALL_GET_STATE] = "get-state",
};

/* The instance and process that an error affects: the "@3.0,pid=4711" after its number. */
struct victim {
    uint32_t gi, ci; /* SIM_NO_INSTANCE: the whole GPU, or the whole GPU instance */
    uint32_t pid;
    enum sim_severity severity;
};

static int unknown_fault(const char *words, struct err *e)
{
    return err_set(e, -EINVAL, "unknown fault \"%.40s\"; the faults are " SIM_FAULT_NAMES, words);
}

/* Parses a number of at most `max` and advances *s. */
static bool take_number(const char **s, uint32_t max, uint32_t *ret_n)
{
    size_t n = strspn(*s, "0123456789");
    unsigned long value = strtoul(*s, NULL, 10);
    if (n == 0 || n > 9 || value > max)
        return false;
    *s += n;
    *ret_n = (uint32_t)value;
    return true;
}

static bool take_word(const char **s, const char *word)
{
    size_t len = strlen(word);
    bool is = strncmp(*s, word, len) == 0;
    *s += is ? len : 0;
    return is;
}

/* Parses "word:N" with 1 <= N <= max, and an optional target if `ret_victim` is not NULL. */
static bool takes_number(const char *words, const char *word, uint32_t max, uint32_t *ret_n,
                         struct victim *ret_victim)
{
    struct victim v = { .gi = SIM_NO_INSTANCE, .ci = SIM_NO_INSTANCE };
    uint32_t n;
    if (!take_word(&words, word) || !take_word(&words, ":") || !take_number(&words, max, &n) || !n)
        return false;
    if (ret_victim && take_word(&words, "@") &&
        (!take_number(&words, 1000, &v.gi) ||
         (take_word(&words, ".") && !take_number(&words, 1000, &v.ci))))
        return false;
    if (ret_victim && take_word(&words, ",pid=") && !take_number(&words, INT32_MAX, &v.pid))
        return false;
    if (ret_victim && take_word(&words, ",fatal"))
        v.severity = SIM_SEVERITY_FATAL;
    else if (ret_victim && take_word(&words, ",nonfatal"))
        v.severity = SIM_SEVERITY_NONFATAL;
    if (*words)
        return false;
    *ret_n = n;
    if (ret_victim)
        *ret_victim = v;
    return true;
}

static int check_victim(const struct sim_gpu *c, uint32_t gpu, const struct victim *v,
                        struct err *e)
{
    if (v->gi == SIM_NO_INSTANCE)
        return 0;
    if (v->gi >= SIM_GI_MAX || !c->gi[v->gi].used)
        return err_set(e, -EINVAL,
                       "gpu%u has no GPU instance %u; divvy-sim status lists its instances", gpu,
                       v->gi);
    if (v->ci != SIM_NO_INSTANCE && (v->ci >= SIM_CI_MAX || !c->gi[v->gi].ci[v->ci].used))
        return err_set(e, -EINVAL, "GPU instance %u of gpu%u has no compute instance %u", v->gi,
                       gpu, v->ci);
    return 0;
}

static int raise_xid(struct sim_state *st, uint32_t gpu, uint32_t xid, const struct victim *v,
                     struct err *e)
{
    struct sim_gpu *c = &st->gpus[gpu];
    int rc = check_victim(c, gpu, v, e);
    if (rc < 0)
        return rc;
    c->last_xid = xid;
    sim_event_add(st, gpu, nvmlEventTypeXidCriticalError, xid, v->gi, v->ci);
    st->events[st->last_event % SIM_EVENTS_MAX].pid = v->pid;
    st->events[st->last_event % SIM_EVENTS_MAX].severity = v->severity;
    if (xid == XID_OFF_THE_BUS)
        c->faults |= SIM_FAULT_LOST;
    return 0;
}

static int count_sram(struct sim_gpu *c, uint32_t gpu, uint32_t n, const struct victim *v,
                      struct err *e)
{
    int rc = check_victim(c, gpu, v, e);
    if (rc < 0)
        return rc;
    c->errors.sram += n;
    c->errors.sram_ever += n;
    if (v->gi != SIM_NO_INSTANCE)
        c->gi[v->gi].sram_errors += n;
    return 0;
}

static bool set_recovery(struct sim_gpu *c, const char *words)
{
    if (!take_word(&words, "recovery:"))
        return false;
    for (uint32_t i = 0; i < ARRAY_LEN(recovery_words); i++)
        if (strcmp(words, recovery_words[i]) == 0) {
            c->errors.recovery = i;
            return true;
        }
    return false;
}

static bool set_fabric(struct sim_gpu *c, const char *words)
{
    for (uint32_t i = 0; i < ARRAY_LEN(fabric_words); i++)
        if (strcmp(words, fabric_words[i]) == 0) {
            c->fabric = i;
            c->faults |= SIM_FAULT_NVSWITCH;
            return true;
        }
    return false;
}

static bool set_pci_driver(struct sim_state *st, uint32_t gpu, const char *words)
{
    if (!take_word(&words, "driver:"))
        return false;
    for (enum sim_pci_driver d = SIM_PCI_NVIDIA; d < SIM_PCI_DRIVERS; d++) {
        if (strcmp(words, sim_pci_driver_name(d)) != 0)
            continue;
        if (d != SIM_PCI_NVIDIA) {
            sim_vgpu_unbind(st, gpu);
            memset(st->gpus[gpu].gi, 0, sizeof st->gpus[gpu].gi);
        }
        st->gpus[gpu].vgpu.pci_driver = d;
        return true;
    }
    return false;
}

static bool set_bit(struct sim_gpu *c, const char *words)
{
    for (size_t i = 0; i < ARRAY_LEN(fault_words); i++)
        if (strcmp(words, fault_words[i].word) == 0) {
            c->faults |= fault_words[i].bit;
            c->errors.rows += fault_words[i].bit == SIM_FAULT_REMAP_PENDING;
            return true;
        }
    return false;
}

/* Parses `prefix` and a word of call_words. */
static bool set_call(const char *words, const char *prefix, uint32_t *calls)
{
    if (!take_word(&words, prefix))
        return false;
    for (uint32_t i = 0; i < SIM_CHECKPOINT_CALLS; i++)
        if (strcmp(words, call_words[i]) == 0) {
            *calls |= 1u << i;
            return true;
        }
    return false;
}

static bool set_checkpoint(struct sim_checkpoint_faults *f, const char *words)
{
    if (!take_word(&words, "checkpoint-"))
        return false;
    if (strcmp(words, "corrupts") == 0) {
        f->corrupts = true;
        return true;
    }
    if (set_call(words, "fails:", &f->fails) || set_call(words, "hangs:", &f->hangs))
        return true;
    return takes_number(words, "ms", 3600000, &f->ms_per_gib, NULL) ||
           takes_number(words, "ram", 1024, &f->mib_per_gib, NULL);
}

static void clear(struct sim_gpu *c)
{
    c->faults = 0;
    c->slow_ms = 0;
    c->fail_create_nth = 0;
    c->leak_mib = 0;
    c->slow_start_ms = 0;
    c->host_pid = 0;
    c->checkpoint = (struct sim_checkpoint_faults){};
    c->vgpu.pci_driver = SIM_PCI_NVIDIA;
    c->vgpu.sriov_failures = 0;
    c->fabric = SIM_FABRIC_READY;
    c->errors = (struct sim_errors){ 0 };
    for (uint32_t i = 0; i < SIM_GI_MAX; i++)
        c->gi[i].sram_errors = 0;
}

int sim_fault_set(struct sim_state *st, uint32_t gpu, const char *words, struct err *e)
{
    struct sim_gpu *c = &st->gpus[gpu];
    struct victim v;
    uint32_t n;
    if (set_bit(c, words) || set_recovery(c, words) || set_fabric(c, words))
        return 0;
    if (set_pci_driver(st, gpu, words) || set_checkpoint(&c->checkpoint, words))
        return 0;
    if (takes_number(words, "xid", 100000, &n, &v))
        return raise_xid(st, gpu, n, &v, e);
    if (takes_number(words, "sram", 1000000, &n, &v))
        return count_sram(c, gpu, n, &v, e);
    if (strcmp(words, "none") == 0) {
        clear(c);
    } else if (takes_number(words, "ecc", 1000000, &n, NULL)) {
        c->errors.memory += n;
        c->errors.memory_ever += n;
    } else if (takes_number(words, "leak", 1000000, &n, NULL)) {
        c->leak_mib = n;
    } else if (takes_number(words, "create-fails", 1000000, &n, NULL)) {
        c->fail_create_nth = n;
    } else if (takes_number(words, "sriov-fails", 1000000, &n, NULL)) {
        c->vgpu.sriov_failures = n;
    } else if (takes_number(words, "slow", 3600000, &n, NULL)) {
        c->slow_ms = n;
    } else if (takes_number(words, "slow-start", 3600000, &n, NULL)) {
        c->slow_start_ms = n;
    } else if (takes_number(words, "host-pids", PID_MAX, &n, NULL)) {
        c->host_pid = n;
    } else if (takes_number(words, "sxid", 100000, &n, &v)) {
        sim_event_add(st, gpu, SIM_EVENT_SXID, n, SIM_NO_INSTANCE, SIM_NO_INSTANCE);
        st->events[st->last_event % SIM_EVENTS_MAX].severity = v.severity;
    } else {
        return unknown_fault(words, e);
    }
    return 0;
}

static void add_number(struct text *t, const char *word, uint32_t n)
{
    if (n)
        text_addf(t, "%s%s:%u", t->len ? " " : "", word, n);
}

static void add_checkpoint(struct text *t, const struct sim_checkpoint_faults *f)
{
    add_number(t, "checkpoint-ms", f->ms_per_gib);
    add_number(t, "checkpoint-ram", f->mib_per_gib);
    for (uint32_t i = 0; i < SIM_CHECKPOINT_CALLS; i++) {
        if (f->fails >> i & 1)
            text_addf(t, "%scheckpoint-fails:%s", t->len ? " " : "", call_words[i]);
        if (f->hangs >> i & 1)
            text_addf(t, "%scheckpoint-hangs:%s", t->len ? " " : "", call_words[i]);
    }
    if (f->corrupts)
        text_addf(t, "%scheckpoint-corrupts", t->len ? " " : "");
}

void sim_fault_format(const struct sim_gpu *c, struct text *ret)
{
    for (size_t i = 0; i < ARRAY_LEN(fault_words); i++)
        if (c->faults & fault_words[i].bit)
            text_addf(ret, "%s%s", ret->len ? " " : "", fault_words[i].word);
    add_number(ret, "slow", c->slow_ms);
    add_number(ret, "leak", c->leak_mib);
    add_number(ret, "create-fails", c->fail_create_nth);
    add_number(ret, "ecc", c->errors.memory);
    add_number(ret, "sram", c->errors.sram);
    add_number(ret, "slow-start", c->slow_start_ms);
    add_number(ret, "host-pids", c->host_pid);
    add_number(ret, "sriov-fails", c->vgpu.sriov_failures);
    add_checkpoint(ret, &c->checkpoint);
    if (c->vgpu.pci_driver)
        text_addf(ret, "%sdriver:%s", ret->len ? " " : "", sim_pci_driver_name(c->vgpu.pci_driver));
    if (c->fabric)
        text_addf(ret, "%s%s", ret->len ? " " : "", fabric_words[c->fabric]);
    if (c->errors.recovery)
        text_addf(ret, "%srecovery:%s", ret->len ? " " : "", recovery_words[c->errors.recovery]);
}

uint32_t sim_reported_pid(const struct sim_gpu *c, uint32_t pid)
{
    if (c->host_pid)
        return c->host_pid;
    return c->faults & SIM_FAULT_HOST_PIDS ? (pid + PID_MAX / 2) % PID_MAX : pid;
}

void sim_fault_clear_after(struct sim_gpu *c, enum sim_recovery how)
{
    c->errors.memory = c->errors.sram = 0;
    c->faults &= ~(uint32_t)SIM_FAULT_RETIRE_PENDING;
    if (how == SIM_RECOVERY_REBOOT)
        c->fabric = SIM_FABRIC_READY;
    if (how == SIM_RECOVERY_RESET)
        c->faults &=
            ~(uint32_t)(SIM_FAULT_LOST | SIM_FAULT_RESET_REQUIRED | SIM_FAULT_REMAP_PENDING);
    if (how == SIM_RECOVERY_REBOOT) /* host properties and hardware defects survive */
        c->faults &= SIM_FAULT_PASSTHROUGH | SIM_FAULT_NVLINK | SIM_FAULT_REMAP_FAILED |
                     SIM_FAULT_HOT | SIM_FAULT_POWER_BRAKE | SIM_FAULT_HOST_PIDS |
                     SIM_FAULT_NO_ADMIN | SIM_FAULT_NVSWITCH | SIM_FAULT_UNLICENSED;
    if (how == SIM_RECOVERY_REBOOT ||
        (how == SIM_RECOVERY_RESET && c->errors.recovery != NVML_GPU_RECOVERY_REBOOT &&
         c->errors.recovery < RECOVERY_IMEX))
        c->errors.recovery = NVML_GPU_RECOVERY_NONE;
}
