/* `divvy doctor`: diagnoses the machine, or checks commands, scripts and logs against its GPUs. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <string.h>
#include <unistd.h>

#include "base/disk_space.h"
#include "base/file.h"
#include "base/paths.h"
#include "base/macros.h"
#include "base/net/unix_socket.h"
#include "base/strv.h"
#include "base/parse/text_file.h"
#include "client/command/option_rows.h"
#include "cmd/divvy/gpus/gpu_inventory.h"
#include "cmd/divvy/verify/doctor_bundle.h"
#include "client/render/doctor_view.h"
#include "client/render/gpus_view.h"
#include "base/parse/config_warning.h"
#include "cmd/divvy/admin/doctor_checks.h"
#include "cmd/divvy/admin/reload.h"
#include "cmd/divvy/filter/filter.h"
#include "config/gpu_model_file.h"
#include "config/divvyd_config.h"
#include "doctor/gather.h"
#include "doctor/command_lint.h"
#include "host/driver/ipc/child.h"

#define TEXT_BYTES_MAX (64u << 20)

static const char doc[] =
    "Diagnose GPU problems on this machine, with their causes and fixes. Changes nothing, and "
    "needs neither divvyd nor root; as root it can check more.\vIt includes the checks of divvyd "
    "--check, divvy health, divvy slurm check and divvy kubernetes check, where they apply.\n\nIt "
    "can also check a command, an "
    "error message, scripts or logs against the GPUs of this machine, without running anything:\n  "
    "divvy doctor -- nvidia-smi mig -cgi 3,2,2\n  divvy doctor -- 'CUDA error: invalid device "
    "ordinal'\n  divvy doctor setup.sh; dmesg | divvy doctor -\nExit status: 0 nothing found or "
    "only advice, 10 other findings.";

struct doctor_call {
    bool verbose, vgpu;
    const char *bundle;    /* the file to write, or NULL */
    const char *gpu_model; /* GPU model key, to check commands for another machine; or NULL */
    int64_t patience_us, start_us;
    char *const *words; /* command or files to check instead of the machine, or NULL */
    bool quoted;        /* `words` followed --, so it is a command */
};

static const struct doctor_call defaults = { .patience_us = 10 * CLOCK_SECOND,
                                             .start_us = DRIVER_START_US };

static error_t parse_arguments(int key, char *, struct argp_state *state)
{
    struct doctor_call *c = state->input;
    if (key != ARGP_KEY_ARGS)
        return ARGP_ERR_UNKNOWN;
    c->words = state->argv + state->next;
    c->quoted = state->quoted != 0;
    return 0;
}

static char **warnings_with_code(const struct daemon_view *v, const char *code)
{
    const json_t *warnings = json_object_get(v->json, "warnings");
    char **texts = NULL;
    for (size_t i = 0; i < json_array_size(warnings); i++) {
        const json_t *w = json_array_get(warnings, i);
        const char *text = json_string_value(json_object_get(w, "text"));
        if (text && text_same(json_string_value(json_object_get(w, "code")), code))
            strv_add(&texts, text);
    }
    return texts;
}

/* The warnings that report a failure, and for which doctor has no rule of its own. */
static char **fault_warnings(const struct daemon_view *v)
{
    static const char *const codes[] = {
        "arbiter_failed",      "backup_failed",  "card_undecided",  "database_missing",
        "filter_not_enforced", "filter_removed", "monitor_stopped", "mps_server",
        "timeslice_failed",    "host_crash",     "job_stuck",       "not_allowed",
        "pause_failed",
    };
    char **all = NULL;
    for (size_t i = 0; i < ARRAY_LEN(codes); i++) {
        char **texts = warnings_with_code(v, codes[i]);
        for (char **text = texts; text && *text; text++)
            strv_add(&all, *text);
        strv_free(texts);
    }
    return all;
}

/* They explain what jobs get, but nothing is broken, so they are no findings. */
static void add_mig_warnings(const struct session *s, char ***warnings)
{
    static const char *const codes[] = { "mig_mode_blocked", "mig_outside_users", "slice_access" };
    AUTO_PTR(client_close) struct client *c = NULL;
    struct daemon_view v = {};
    if (client_open(s->root, &c, NULL) < 0 || client_daemon_status(c, &v, NULL) < 0)
        return;
    for (size_t i = 0; i < ARRAY_LEN(codes); i++) {
        char **texts = warnings_with_code(&v, codes[i]);
        for (char **text = texts; text && *text; text++)
            strv_add(warnings, *text);
        strv_free(texts);
    }
    daemon_view_done(&v);
}

/* A private instance may be stopped on purpose, so its divvyd gets a warning and no finding. */
static void add_stopped_instance_warning(const struct session *s, const struct facts *f,
                                         char ***warnings)
{
    auto_free char *root = client_root(s->root);
    bool is_private = !text_same(root, "/") && !f->personal;
    bool has_run = file_exists_under(root, PATH_JOBS_DIR);
    if (!is_private || !has_run)
        return;
    AUTO_PTR(client_close) struct client *c = NULL;
    struct err e = ERR_INIT;
    if (client_open(s->root, &c, &e) == -EHOSTDOWN)
        strv_add(warnings, e.text);
}

static bool driver_is_released(struct client *c)
{
    auto_json json_t *maintenance = NULL;
    if (client_get(c, "/v1/maintenance", &maintenance, NULL) < 0)
        return false;
    return text_same(json_string_value(json_object_get(maintenance, "phase")), "away");
}

static void fetch_daemon_status(struct client *c, struct facts *f)
{
    struct daemon_view v = {};
    if (client_daemon_status(c, &v, NULL) < 0)
        return;
    f->jobs_wait = v.jobs[JOB_PENDING] > 0;
    f->other_version = text_same(v.version, DIVVY_VERSION) ? NULL : text_dup(v.version);
    f->daemon_error = text_dup(v.driver_problem);
    f->config_warning = text_dup(reload_warning(&v));
    f->shim_warning = text_dup(daemon_warning(&v, CONFIG_WARNING_SHIM_UNAVAILABLE));
    f->departed = warnings_with_code(&v, "owner_departed");
    f->failed_starts = warnings_with_code(&v, reason_code_name(REASON_START_FAILED));
    f->daemon_faults = fault_warnings(&v);
    f->in_maintenance = driver_is_released(c);
    daemon_view_done(&v);
}

/* A user without Docker rights cannot tell, unless the socket is gone. */
static bool refuses_connections(const char *path)
{
    auto_close int fd = unix_socket_open(path, SOCK_STREAM | SOCK_NONBLOCK);
    return fd == -ENOENT || fd == -ECONNREFUSED;
}

static void read_policy(const char *root, struct facts *f)
{
    struct divvyd_config c;
    auto_free char *file = file_under(root, PATH_CONFIG_FILE);
    if (divvyd_config_read(file, &c, NULL) < 0)
        return;
    if (access(c.docker_socket, F_OK) == 0)
        f->confines = c.confine_containers ? FACT_YES : FACT_NO;
    f->docker_is_down = c.docker && refuses_connections(c.docker_socket);
    divvyd_config_done(&c);
}

/* Adds what divvyd knows, if it is running. */
static void query_daemon(const struct session *s, struct facts *f)
{
    struct client *c = NULL;
    struct err e = ERR_INIT;
    int r = client_open(s->root, &c, &e);
    if (r == 0)
        r = client_inventory(c, &f->managed, &e);
    if (r == 0)
        fetch_daemon_status(c, f);
    f->daemon = r == 0 ? FACT_YES : r == -EHOSTDOWN ? FACT_NO : FACT_UNKNOWN;
    client_close(c);
    auto_free char *root = client_root(s->root);
    auto_free char *state = file_under(root, PATH_STATE_DIR);
    f->disk_shortage = disk_shortage(state);
    f->crash_count = crash_log_read(state, &f->crashes);
    f->crash_log = text_fmt("%s/" CRASH_LOG_NAME, state);
    f->now_wall_us = clock_now().wall_us;
    read_policy(root, f);
    f->personal = file_exists_under(root, PATH_PERSONAL_LOCK);
    /* any other private instance is not expected to be running */
    bool whole = !root[0] || strcmp(root, "/") == 0;
    f->configured = whole && access("/etc/divvy/divvy.yaml", F_OK) == 0 ? FACT_YES : FACT_NO;
}

/* Only GPU model files record the order in which the driver places slices. */
static void load_placement_orders(struct inventory *inv)
{
    for (size_t i = 0; i < inv->gpu_count; i++) {
        struct gpu_model *own = &inv->gpus[i].gpu.gpu_model;
        struct gpu_model file;
        if (!own->profile_count ||
            gpu_model_find_device(own->name, own->pci_device_id, &file, NULL) < 0)
            continue;
        for (uint32_t k = 0; k < own->profile_count; k++) {
            struct profile *p = &own->profiles[k];
            const struct profile *known = gpu_model_profile_by_id(&file, p->id);
            if (!known || known->units != p->units)
                continue;
            p->order_count = known->order_count;
            memcpy(p->order, known->order, sizeof p->order);
        }
    }
}

static void collect_facts(const struct session *s, const struct doctor_call *c, struct facts *ret)
{
    char self[PATH_MAX];
    ssize_t len = readlink("/proc/self/exe", self, sizeof self - 1);
    self[len > 0 ? len : 0] = '\0';
    auto_free char *root = client_root(s->root);
    char *child[] = { self, (char *)"doctor", (char *)DOCTOR_CHILD_OPTION, root, NULL };
    char **ignored = divvyd_config_read_ignored_gpus(root);
    struct gather_options o = {
        .child = child, .ignored = ignored, .patience_us = c->patience_us, .start_us = c->start_us
    };
    gather(&o, ret);
    strv_free(ignored);
    ret->vgpu.requested = c->vgpu;
    query_daemon(s, ret);
    ret->filtered_gpus = filter_closed_gpus(s);
    facts_name_gpus(ret);
    load_placement_orders(&ret->inv);
}

void doctor_collect(const struct session *s, struct facts *ret)
{
    collect_facts(s, &defaults, ret);
}

/* Builds the facts of a machine with one empty GPU of model `key`, in MIG mode if it has one. */
static int facts_for_model(const struct session *s, const char *key, struct facts *ret)
{
    AUTO(snapshot) struct snapshot one = {};
    struct err e = ERR_INIT;
    struct gpu *c = snapshot_add_gpu(&one);
    if (gpu_model_find(key, &c->gpu_model, &e) < 0)
        return subcommand_fail(s, &e);
    c->mig_capable = c->mig_now = c->mig_pending = c->gpu_model.activation != MIG_NONE;
    c->known = KNOWN_SLICES | KNOWN_PROCESSES;
    c->mem_total_bytes = c->gpu_model.mem_bytes;
    inventory_from_snapshot(&one, &ret->inv);
    return STATUS_OK;
}

static int read_text(const char *name, const struct facts *f, struct findings *ret, struct err *e)
{
    bool input = strcmp(name, "-") == 0;
    auto_free char *text = NULL;
    size_t len = 0;
    int r = text_file_read(AT_FDCWD, input ? "/dev/stdin" : name, TEXT_BYTES_MAX, &text, &len, e);
    if (r == 0)
        command_check_text(f, input ? "standard input" : name, text, len, ret);
    return r;
}

/* The arguments are files, unless they follow -- or look like a command. */
static bool names_files(const struct doctor_call *c)
{
    const char *first = c->words[0];
    if (c->quoted || strchr(first, ' '))
        return false;
    return !c->words[1] || access(first, F_OK) == 0;
}

/* "nothing found" would call an unknown error harmless. Returns NULL if that answer is right. */
static const char *unknown_text_answer(const struct doctor_call *c, const struct findings *found)
{
    if (!c->words || found->count)
        return NULL;
    if (names_files(c))
        return "no known mistake found; if this text has an error, Divvy does not know it";
    return command_is_known(c->words) ? NULL : "Divvy does not know this error or command";
}

static int check_arguments(const struct session *s, const struct doctor_call *c,
                           const struct facts *f, struct findings *ret)
{
    struct err e = ERR_INIT;
    if (!names_files(c)) {
        command_check_args(f, c->words, ret);
        return STATUS_OK;
    }
    for (char *const *name = c->words; *name; name++) {
        int r = read_text(*name, f, ret, &e);
        if (r == -ENOENT)
            (void)err_set(
                &e, r, "there is no file %.200s; a command goes after --: divvy doctor -- %.200s",
                *name, *name);
        if (r < 0)
            return subcommand_fail(s, &e);
    }
    findings_finalize(ret, f->root);
    return STATUS_OK;
}

static int print(const struct session *s, const struct doctor_call *c, const struct facts *f,
                 const struct findings *found, char *const *warnings)
{
    AUTO(text) struct text t = TEXT_INIT;
    const char *unknown = unknown_text_answer(c, found);
    if (s->json) {
        auto_json json_t *j = json_object();
        json_put(j, "findings", findings_json(found));
        json_put(j, "unseen", f->unseen ? json_strv(f->unseen) : json_array());
        json_put(j, "warnings", warnings ? json_strv(warnings) : json_array());
        if (unknown)
            json_add(json_object_get(j, "warnings"), json_string(unknown));
        return subcommand_print_json(j);
    }
    if (unknown) {
        text_addf(&t, "%s\n", unknown);
        return subcommand_print(&t);
    }
    for (size_t i = 0; warnings && warnings[i]; i++)
        subcommand_note("warning: %s", warnings[i]);
    doctor_draw_after(warnings, found, c->verbose ? f->unseen : NULL, &s->screen, &t);
    return subcommand_print(&t);
}

int subcommand_doctor(struct session *s, int argc, char **argv)
{
    AUTO(facts) struct facts f = {};
    AUTO(findings) struct findings found = {};
    struct doctor_call c = defaults;
    bool has_wait = false;
    /* our own child: queries the driver, which may hang */
    if (argc == 3 && strcmp(argv[1], DOCTOR_CHILD_OPTION) == 0)
        return gpu_inventory_child_main(argv[2]);
    const struct option_row rows[] = {
        { "bundle", 'b', "FILE", "also write an anonymized tar archive for a support request",
          OPTION_TEXT(&c.bundle) },
        { "gpu-model", 'B', "NAME",
          "check commands against this GPU model, which need not be installed",
          OPTION_TEXT(&c.gpu_model), .aliases = { "board" } },
        { "verbose", 'v', NULL, "also list what could not be checked", OPTION_FLAG(&c.verbose) },
        { "vgpu", 0, NULL, "also report what keeps this machine from hosting vGPUs",
          OPTION_FLAG(&c.vgpu) },
        { "wait", 'w', "TIME",
          "how long the driver may take to respond (default 10s per GPU, 2m to start)",
          OPTION_DURATION(&c.patience_us), .given = &has_wait },
        { 0 },
    };
    struct option_syntax syntax = { rows,        .parser = parse_arguments,
                                    .input = &c, .args = "[FILE...]\n-- COMMAND...",
                                    .doc = doc,  .flags = ARGP_IN_ORDER };
    option_rows_parse(s, &syntax, argc, argv);
    if (has_wait)
        c.start_us = 0;
    if (c.gpu_model && !c.words)
        return subcommand_usage_error(
            s,
            "--gpu-model is for a command or a file: divvy doctor --gpu-model %.32s -- "
            "nvidia-smi mig -cgi 3g.40gb -C",
            c.gpu_model);
    int status = c.gpu_model ? facts_for_model(s, c.gpu_model, &f) : STATUS_OK;
    if (c.bundle)
        doctor_bundle_begin();
    if (!c.gpu_model)
        collect_facts(s, &c, &f);
    if (status == STATUS_OK && c.words)
        status = check_arguments(s, &c, &f, &found);
    char **warnings = NULL;
    if (!c.words && f.daemon == FACT_YES)
        add_mig_warnings(s, &warnings);
    if (!c.words && f.daemon == FACT_NO)
        add_stopped_instance_warning(s, &f, &warnings);
    if (!c.words)
        doctor_checks_run(s, &f, &found, &warnings);
    if (status == STATUS_OK && c.bundle)
        status = doctor_bundle(s, c.bundle, &f, &found, NULL, NULL);
    if (status == STATUS_OK && !text_same(c.bundle, "-"))
        status = print(s, &c, &f, &found, warnings);
    strv_free(warnings);
    return status == STATUS_OK && findings_need_action(&found) ? STATUS_ACTION_NEEDED : status;
}
