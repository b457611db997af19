/* The subcommands for a running machine: fault, reboot, reload, reset and env. */
#include <inttypes.h>
#include <signal.h>
#include <string.h>

#include "base/location/installation.h"
#include "base/text.h"
#include "sim/command/command.h"
#include "sim/kernel_log.h"
#include "sim/driver_root_optional_files.h"
#include "sim/driver_root.h"
#include "sim/gpu_holders.h"
#include "sim/vgpu/open_gpus.h"

DEFINE_AUTO_PTR(struct machine, machine_close);

/* Parses "gpu0", "0" or a UUID into an ordinal. -EINVAL, with the valid range in the message. */
static int command_parse_gpu(const struct machine *m, const char *word, uint32_t *ret_gpu,
                             struct err *e)
{
    const char *digits = text_starts(word, "gpu") ? word + 3 : word;
    uint32_t count = machine_gpu_count(m);
    uint64_t n;
    for (uint32_t i = 0; i < count; i++) {
        struct sim_gpu gpu;
        machine_gpu(m, i, &gpu);
        if (strcmp(gpu.uuid, word) == 0) {
            *ret_gpu = i;
            return 0;
        }
    }
    if (text_parse_u64(digits, 0, UINT32_MAX, "GPU", &n, NULL) < 0 || n >= count)
        return err_set(e, -EINVAL, "there is no GPU '%.32s'; this machine has %s%u%s", word,
                       count > 1 ? "gpu0 to gpu" : "gpu", count - 1, count > 1 ? "" : " only");
    *ret_gpu = (uint32_t)n;
    return 0;
}

int command_parse_gpu_mask(const struct machine *m, const char *word, uint32_t *ret_gpus,
                           struct err *e)
{
    uint32_t gpu = 0;
    bool all = text_same(word, "all");
    int rc = all ? 0 : command_parse_gpu(m, word, &gpu, e);
    if (rc >= 0)
        *ret_gpus = all ? SIM_ALL_GPUS : 1u << gpu;
    return rc;
}

static int need_gpu(const struct call *c, const struct machine *m, uint32_t *ret_gpu, struct err *e)
{
    if (c->count == 0)
        return err_set(e, -EINVAL, "specify a GPU, such as gpu0");
    return command_parse_gpu(m, c->words[0], ret_gpu, e);
}

/* The kernel would wait until the GPU is closed. `clients` keeps new ones out. */
static int check_unbinding(struct machine *m, int clients, const struct sim_state *before,
                           const struct sim_state *after, struct err *e)
{
    for (uint32_t i = 0; i < before->gpu_count; i++)
        if (!before->gpus[i].vgpu.pci_driver && after->gpus[i].vgpu.pci_driver &&
            (!open_gpus_lock_out(clients, i) || sim_gpu_busy(m, i) || sim_vgpu_running(before, i)))
            return err_set(e, -EBUSY, "gpu%u cannot be unbound while a process has it open", i);
    return 0;
}

int command_fault(const struct call *c, struct err *e)
{
    AUTO_PTR(machine_close) struct machine *m = NULL;
    AUTO(machine_edit) struct machine_edit edit = MACHINE_EDIT_INIT;
    uint32_t gpus = 0;
    int rc = machine_open(c->dir, &m, e);
    if (rc >= 0)
        rc = c->count ? command_parse_gpu_mask(m, c->words[0], &gpus, e)
                      : err_set(e, -EINVAL, "specify a GPU, such as gpu0, or all");
    if (rc >= 0 && c->count < 2)
        rc = err_set(e, -EINVAL, "specify a fault: " SIM_FAULT_NAMES);
    if (rc >= 0)
        rc = machine_edit_begin(m, &edit, e);
    if (rc < 0)
        return rc;
    auto_free struct sim_state *before = mem_new(sizeof *before);
    *before = *edit.state;
    for (uint32_t gpu = 0; gpu < before->gpu_count; gpu++)
        for (size_t i = 1; (gpus & 1u << gpu) && i < c->count && rc >= 0; i++)
            rc = sim_fault_set(edit.state, gpu, c->words[i], e);
    auto_close int clients = open_gpus_begin(machine_dir(m), true);
    if (rc >= 0)
        rc = check_unbinding(m, clients, before, edit.state, e);
    if (rc >= 0)
        rc = kernel_log_faults(m, before, edit.state, e);
    if (rc >= 0)
        rc = machine_edit_commit(&edit);
    return rc < 0 ? rc : sim_root_sync(m, e); /* a fault can change device nodes */
}

static int kill_users(struct machine *m, struct err *e)
{
    struct sim_proc *procs = NULL;
    uint32_t count = 0;
    int rc = sim_procs_read(m, &procs, &count, e);
    for (uint32_t i = 0; rc >= 0 && i < count; i++)
        (void)kill(procs[i].pid,
                   SIGKILL); /* if it fails, the new boot still voids the process's record */
    free(procs);
    return rc;
}

struct restart {
    const char *noun, *done;
    void (*apply)(struct sim_state *st, const struct sim_gpu_model *gpu_models);
    bool while_used; /* allowed while a process uses a GPU */
};

static int need_idle(struct machine *m, const struct sim_state *st, struct err *e)
{
    for (uint32_t i = 0; i < st->gpu_count; i++)
        if (sim_gpu_busy(m, i) || sim_vgpu_running(st, i) > 0)
            return err_set(e, -EBUSY,
                           "gpu%u is in use, so the driver cannot be unloaded; divvy-sim status "
                           "lists the processes, and --kill terminates them",
                           i);
    for (uint32_t i = 0; i < st->gpu_count; i++)
        if (sim_holders_exist(m, i))
            return err_set(e, -EBUSY,
                           "a program such as divvyd has gpu%u open, so the driver cannot be "
                           "unloaded; close it, or use --kill to reload anyway",
                           i);
    return 0;
}

static int restart_machine(const struct call *c, const struct restart *how, struct err *e)
{
    AUTO_PTR(machine_close) struct machine *m = NULL;
    AUTO(machine_edit) struct machine_edit edit = MACHINE_EDIT_INIT;
    int rc = machine_open(c->dir, &m, e);
    if (rc >= 0 && c->count)
        rc = err_set(e, -EINVAL, "%s is for the whole machine; for one GPU, use divvy-sim reset",
                     how->noun);
    if (rc >= 0)
        rc = machine_edit_begin(m, &edit, e);
    if (rc >= 0)
        rc = c->kill ? kill_users(m, e) : how->while_used ? 0 : need_idle(m, edit.state, e);
    if (rc < 0)
        return rc;
    how->apply(edit.state, machine_gpu_models(m));
    uint32_t boot = edit.state->boot;
    rc = machine_edit_commit(&edit);
    if (rc >= 0)
        rc = sim_root_version(m, e);
    if (rc >= 0)
        rc = sim_root_sync(m, e);
    if (rc >= 0)
        printf("%s; this is boot %u.\n", how->done, boot);
    return rc;
}

int command_reboot(const struct call *c, struct err *e)
{
    static const struct restart how = { "a reboot", "Rebooted", sim_reboot, true };
    return restart_machine(c, &how, e);
}

int command_reload(const struct call *c, struct err *e)
{
    static const struct restart how = { "a reload", "Loaded the driver again", sim_reload, false };
    return restart_machine(c, &how, e);
}

/* NVLink-connected GPUs must be reset together. The error lists the missing ones. */
static int check_links(const struct sim_state *st, uint32_t named, struct err *e)
{
    AUTO(text) struct text left = TEXT_INIT;
    bool linked = false;
    for (uint32_t i = 0; i < st->gpu_count; i++) {
        bool has = st->gpus[i].faults & SIM_FAULT_NVLINK;
        linked = linked || (has && (named & 1u << i));
        if (has && !(named & 1u << i))
            text_addf(&left, "%sgpu%u %s", left.len ? ", " : "", i, st->gpus[i].uuid);
    }
    if (!linked || !left.len)
        return 0;
    return err_set(e, -EPERM, "it is connected by NVLink, and can be reset only together with %s",
                   left.buf);
}

static int reset_one(struct machine *m, struct machine_edit *edit, uint32_t gpu, struct err *e)
{
    if (!sim_gpu_busy(m, gpu) && sim_holders_block(m, gpu, NULL))
        return err_set(e, -EBUSY, "gpu%u is in use, so it cannot be reset; a program has it open",
                       gpu);
    int rc = sim_gpu_reset(edit->state, gpu, sim_gpu_busy(m, gpu) || sim_root_drm_holds_gpus(m));
    if (rc == -EBUSY)
        return err_set(
            e, rc, "gpu%u is in use, so it cannot be reset; divvy-sim status shows by whom", gpu);
    if (rc == -EOPNOTSUPP)
        return err_set(e, rc, "gpu%u: resetting it is not supported in a virtual machine", gpu);
    return rc < 0 ? err_set(e, rc, "gpu%u cannot be reset: %s", gpu, strerror(-rc)) : 0;
}

int command_reset(const struct call *c, struct err *e)
{
    AUTO_PTR(machine_close) struct machine *m = NULL;
    AUTO(machine_edit) struct machine_edit edit = MACHINE_EDIT_INIT;
    uint32_t gpu;
    uint32_t named = 0;
    int rc = machine_open(c->dir, &m, e);
    if (rc >= 0)
        rc = need_gpu(c, m, &gpu, e);
    for (size_t i = 0; i < c->count && rc >= 0; i++) {
        rc = command_parse_gpu(m, c->words[i], &gpu, e);
        named |= rc >= 0 ? 1u << gpu : 0;
    }
    if (rc >= 0)
        rc = machine_edit_begin(m, &edit, e);
    if (rc >= 0)
        rc = check_links(edit.state, named, e);
    for (gpu = 0; gpu < SIM_GPUS_MAX && rc >= 0; gpu++)
        if (named & 1u << gpu)
            rc = reset_one(m, &edit, gpu, e);
    if (rc < 0)
        return rc;
    rc = machine_edit_commit(&edit);
    return rc < 0 ? rc : sim_root_sync(m, e);
}

/* Next to the program in a build tree, otherwise the installation directory. */
char *command_library_dir(void)
{
    const char *env = getenv("DIVVY_SIM_LIB");
    if (env && *env)
        return text_dup(env);
    auto_free char *built = installation_path(INSTALLED_LIB, "sim/lib");
    return access(built, F_OK) == 0 ? take_ptr(built) : installation_path(INSTALLED_LIB, "sim");
}

void command_print_quoted(const char *value)
{
    putchar('\'');
    for (; *value; value++) {
        if (*value == '\'')
            printf("'\\''");
        else
            putchar(*value);
    }
    putchar('\'');
}

static void print_export(const char *name, const char *value, const char *after)
{
    printf("export %s=", name);
    command_print_quoted(value);
    printf("%s\n", after);
}

int command_env(const struct call *c, struct err *e)
{
    AUTO_PTR(machine_close) struct machine *m = NULL;
    int rc = machine_open(c->dir, &m, e);
    if (rc < 0)
        return rc;
    auto_free char *dir = realpath(machine_dir(m), NULL);
    auto_free char *lib = command_library_dir();
    auto_free char *self = realpath("/proc/self/exe", NULL);
    if (!dir)
        return err_sys(e, "cannot find %s", machine_dir(m));
    auto_free char *nvml = text_fmt("%s/libnvidia-ml.so.1", lib);
    auto_free char *root = text_fmt("%s/root", dir);
    if (access(nvml, R_OK) < 0)
        return err_set(
            e, -ENOENT,
            "the simulated libraries are not in %s; set DIVVY_SIM_LIB to their directory", lib);
    print_export("DIVVY_SIM", dir, "");
    print_export("LD_LIBRARY_PATH", lib, "\"${LD_LIBRARY_PATH:+:$LD_LIBRARY_PATH}\"");
    print_export("DIVVY_NVML", nvml, "");
    print_export("DIVVY_DRIVER_ROOT", root, "");
    if (self) { /* replaces nvidia-smi --gpu-reset */
        AUTO(text) struct text reset = TEXT_INIT;
        for (const char *p = self; *p; p++)
            text_addf(&reset, "%s%c", *p == ' ' ? "\\" : "", *p);
        text_add(&reset, " reset {uuid}");
        print_export("DIVVY_RESET_COMMAND", reset.buf, "");
    }
    return 0;
}
