#include "cmd/divvy/admin/doctor_checks.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/environment.h"
#include "base/file.h"
#include "base/location/id_prefix.h"
#include "base/macros.h"
#include "base/parse/shell_quote.h"
#include "base/paths.h"
#include "base/strv.h"
#include "base/subprocess.h"
#include "client/command/cluster_view.h"
#include "client/command/libexec.h"
#include "client/rpc/personal_queue.h"
#include "cmd/divvy/admin/waiting_layout.h"
#include "cmd/divvy/verify/verify_pause.h"
#include "config/divvyd_config.h"
#include "core/service/service_view.h"
#include "doctor/kubernetes/gather.h"
#include "slurm/client/program.h"
#include "slurm/conf/config_lookups.h"
#include "slurm/conf/pam_session.h"
#include "slurm/conf/site_read.h"

static void add_unseen(struct facts *f, const char *what, const char *why)
{
    auto_free char *text = text_fmt("%s: %s", what, why);
    strv_add(&f->unseen, text);
}

static void add_invalid(struct findings *found, const char *why)
{
    struct finding *x = finding_add(found, "divvyd cannot use divvy.yaml");
    x->id = "config-invalid";
    x->severity = SEVERITY_TROUBLE;
    finding_why(x, "%s. Correct the file, then check it:", why);
    finding_next(x, "sudo divvyd --check");
}

/* divvyd logs the error, or else prints a line for each warning and then its verdict. */
static int run_check(const char *root, struct findings *found, char ***warnings, struct err *e)
{
    static const char log_prefix[] = "divvyd: ";
    auto_free char *divvyd = libexec_daemon_path();
    char *argv[] = { divvyd, (char *)"--check", (char *)"--root", (char *)root, NULL };
    struct subprocess run = { argv, .limit_us = CLOCK_MINUTE, .keep_bytes = SUBPROCESS_OUTPUT_MAX };
    AUTO(subprocess_result) struct subprocess_result end = SUBPROCESS_RESULT_INIT;
    int r = subprocess_run(&run, &end, e);
    if (r >= 0 && end.status != 1)
        r = subprocess_check_result(&end, "divvyd --check", e);
    if (r < 0)
        return r;
    char *rest = end.output, *last = NULL;
    for (char *line; (line = strsep(&rest, "\n")) && line[0]; last = line)
        if (last)
            strv_add(warnings, last);
    if (end.status == 0 || !last)
        return 0;
    const char *logged = strstr(last, log_prefix);
    add_invalid(found, logged ? logged + strlen(log_prefix) : last);
    return 0;
}

/* divvyd --check tests programs and PAM with the caller's rights, so others only parse the file. */
static void check_config(const char *root, struct facts *f, struct findings *found,
                         char ***warnings)
{
    struct err e = ERR_INIT;
    struct divvyd_config config;
    struct stat st;
    auto_free char *file = file_under(root, PATH_CONFIG_FILE);
    if (access(file, R_OK) < 0 || stat(file, &st) < 0) {
        if (errno != ENOENT)
            add_unseen(f, file, strerror(errno));
    } else if (divvyd_config_read(file, &config, &e) < 0) {
        add_invalid(found, e.text);
    } else {
        divvyd_config_done(&config);
        if (geteuid() != 0 && geteuid() != st.st_uid)
            add_unseen(f, "divvyd --check", "it needs root");
        else if (run_check(root, found, warnings, &e) < 0)
            add_unseen(f, file, e.text);
    }
}

/* Pools are known only to divvyd. */
static const struct inventory *inventory_of(const struct facts *f)
{
    return f->daemon == FACT_YES ? &f->managed : &f->inv;
}

static bool has_pool(const struct facts *f, enum gpu_pool pool)
{
    for (size_t i = 0; i < f->managed.gpu_count; i++)
        if (f->managed.gpus[i].pool == pool)
            return true;
    return false;
}

static bool has_finding(const struct findings *found, const char *id)
{
    for (size_t i = 0; i < found->count; i++)
        if (text_same(found->list[i].id, id))
            return true;
    return false;
}

/* True if one of the doctor's own rules has reported the problem `id` of `divvy slurm check`. */
static bool is_repeat(const struct findings *found, const char *id)
{
    if (text_same(id, "count"))
        return has_finding(found, "slurm-too-many") || has_finding(found, "slurm-too-few");
    if (text_same(id, "two_masters"))
        return has_finding(found, "two-schedulers");
    return text_same(id, "no_such_file") && has_finding(found, "slurm-device");
}

static void drop_repeats(struct findings *found)
{
    for (size_t i = found->count; i--;) {
        struct finding x = found->list[i];
        if (!is_repeat(found, x.id))
            continue;
        memmove(&found->list[i], &found->list[i + 1], (found->count - i - 1) * sizeof x);
        found->list[found->count - 1] = x;
        findings_drop_last(found);
    }
}

/* Asks for the partitions, because the exit status of `scontrol ping` differs between releases. */
static void check_controller(const struct slurm_site *site, struct facts *f, struct findings *found)
{
    const char *argv[] = { "sinfo", "--noheader", "--format=%P", NULL };
    const char *host = slurm_conf_value(&site->conf, "SlurmctldHost");
    host = host ? host : slurm_conf_value(&site->conf, "ControlMachine");
    if (!host)
        return;
    AUTO(slurm_output) struct slurm_output output = {};
    struct err e = ERR_INIT;
    char **env = strv_copy(environ);
    environment_remove_prefix(env, "SLURM_CONF=");
    environment_remove_prefix(env, "SLURM_CLUSTERS=");
    environment_add(&env, "SLURM_CONF", site->conf_name);
    int r = slurm_program_run((char *const *)argv, env, NULL, &output, &e);
    strv_free(env);
    if (r < 0 && r != -EHOSTDOWN)
        add_unseen(f, "slurmctld", r == -ENOEXEC ? "Slurm's sinfo is not in PATH" : e.text);
    if (r != -EHOSTDOWN)
        return;
    struct finding *x = finding_add(found, "slurmctld does not answer, so no job starts");
    x->id = "slurm-unreachable";
    x->severity = SEVERITY_TROUBLE;
    finding_why(x, "Running jobs continue. Check the network, and start it on %.*s:",
                (int)strcspn(host, "("), host);
    finding_next(x, "sudo systemctl restart slurmctld");
}

/* A Slurm that does not use Divvy gets only the doctor's own rules. */
static void check_slurm(const char *driver_root, struct facts *f, struct findings *found)
{
    struct err e = ERR_INIT;
    AUTO(slurm_site) struct slurm_site site = {};
    auto_free char *dir = driver_root ? file_under(driver_root, "/etc/slurm") : NULL;
    int r = slurm_site_read(dir, NULL, &site, &e);
    if (r == 0 && (has_pool(f, POOL_SLURM) || slurm_plugin_line(&site))) {
        /* on failure, slices are not checked */
        (void)device_numbers_read(driver_root ? driver_root : "/", &site.numbers, NULL);
        site.inv = *inventory_of(f); /* borrowed */
        slurm_site_check_files(&site, driver_root);
        slurm_site_check_slurmd(&site);
        r = slurm_check(&site, found, &e);
        site.inv = (struct inventory){};
        drop_repeats(found);
        if (r == 0) {
            slurm_check_pam(&site, driver_root, found);
            check_controller(&site, f, found);
        }
    }
    if (r < 0 && r != -ENOENT)
        add_unseen(f, "Slurm's configuration", e.text);
}

static void check_kubernetes(const char *root, const char *driver_root, struct facts *f,
                             struct findings *found)
{
    struct err e = ERR_INIT;
    AUTO(kubelet_node) struct kubelet_node node = {};
    auto_free char *dir = driver_root ? file_under(driver_root, "/var/lib/kubelet") : NULL;
    if (!has_pool(f, POOL_KUBERNETES))
        return;
    if (kubelet_node_gather(&(struct kubelet_options){ .dir = dir, .root = root }, &node, &e) < 0) {
        add_unseen(f, "divvy kubernetes check", e.text);
        return;
    }
    node.inv = f->managed; /* borrowed */
    kubelet_check(&node, found);
    node.inv = (struct inventory){};
    for (size_t i = 0; node.unseen && node.unseen[i]; i++)
        strv_add(&f->unseen, node.unseen[i]);
}

static void check_replica_ram(const struct service_view *v, struct findings *found)
{
    for (size_t i = 0; i < v->count; i++) {
        const struct replica_view *r = &v->replicas[i];
        if (!r->job_waiting_for_ram)
            continue;
        struct finding *x = finding_add(found, "the RAM of replica %s.%u of %s keeps a job waiting",
                                        v->name, r->number, v->user);
        x->id = "replica-ram";
        x->severity = SEVERITY_ADVICE;
        finding_why(x, "A replica does not end by itself. Its owner can limit its RAM with --mem, "
                       "and a restart frees what it has accumulated.");
        finding_next(x, "divvy why %s%" PRIu64, id_prefix(""), r->job_waiting_for_ram);
    }
}

/* Only the service's owner and operators get `open_ports`. */
static void check_open_ports(const struct service_view *v, struct findings *found)
{
    if (!v->open_ports[0])
        return;
    struct finding *x = finding_add(found, "the keys of service %s of %s guard only its endpoint",
                                    v->name, v->user);
    x->id = "service-ports-open";
    x->severity = SEVERITY_ADVICE;
    finding_why(x, "At present, %s.", v->open_ports);
    finding_next(x, "divvy service show %s", v->name);
}

/* Advice, because one user's service says nothing about the health of the host. */
static void check_services(const struct session *s, struct findings *found)
{
    AUTO_PTR(client_close) struct client *c = NULL;
    auto_json json_t *response = NULL;
    if (client_open(s->root, &c, NULL) < 0 || client_get(c, "/v1/services", &response, NULL) < 0)
        return;
    const json_t *list = json_object_get(response, "services");
    for (size_t i = 0; i < json_array_size(list); i++) {
        AUTO(service_view) struct service_view v = {};
        if (service_view_from_json(json_array_get(list, i), &v, NULL) < 0)
            continue;
        check_replica_ram(&v, found);
        check_open_ports(&v, found);
        if (v.state != SERVICE_DOWN)
            continue;
        struct finding *x = finding_add(found, "service %s of %s is down", v.name, v.user);
        x->id = "service-down";
        x->severity = SEVERITY_ADVICE;
        if (v.reason[0]) /* only its owner and operators get that */
            finding_why(x, "%s.", v.reason);
        finding_next(x, "divvy service show %s", v.name);
    }
}

/* A failure is among divvyd's warnings. */
static void check_pausing(const struct session *s, struct facts *f)
{
    AUTO_PTR(client_close) struct client *c = NULL;
    AUTO(verify_finding) struct verify_finding proof = {};
    if (client_open(s->root, &c, NULL) < 0)
        return;
    (void)verify_pause(c, &proof); /* `missed` also says why it does not apply */
    for (size_t i = 0; i < strv_count(proof.missed); i++)
        add_unseen(f, "that a paused job can leave its GPU", proof.missed[i]);
}

/* Only advice, because a large cluster always has a node in repair. */
static void check_drained_nodes(struct facts *f, struct findings *found)
{
    const char *argv[] = { "sinfo", "--list-reasons", "--noheader", "--format=%N", NULL };
    AUTO(slurm_output) struct slurm_output output = {};
    struct err e = ERR_INIT;
    if (slurm_program_run((char *const *)argv, NULL, NULL, &output, &e) < 0)
        add_unseen(f, "the state of the nodes", e.text);
    int len = e.code < 0 ? 0 : (int)strcspn(output.out, " \n");
    if (!len)
        return;
    struct finding *x = finding_add(found, "drained or down in Slurm: %.*s", len, output.out);
    x->id = "slurm-nodes-down";
    x->severity = SEVERITY_ADVICE;
    finding_why(x, "No job starts on such a node. To see the reasons:");
    finding_next(x, "sinfo -R");
}

static void check_login_node(struct facts *f, struct findings *found)
{
    static const char *const queries[][3] = { { "squeue", "--me" }, { "sacct", "--allocations" } };
    add_unseen(f, "GPUs and divvyd", "this is a login node; run divvy doctor on a node with GPUs");
    for (size_t i = 0; i < ARRAY_LEN(queries) && !found->count; i++) {
        AUTO(slurm_output) struct slurm_output output = {};
        struct err e = ERR_INIT;
        int r = slurm_program_run((char *const *)queries[i], NULL, NULL, &output, &e);
        if (r == 0 || r == -ENOTSUP) /* a cluster need not have slurmdbd */
            continue;
        struct finding *x = finding_add(found, "this login node cannot reach Slurm");
        x->id = "slurm-unreachable";
        x->severity = SEVERITY_TROUBLE;
        finding_why(x, "%s.", e.text);
    }
    if (!found->count)
        check_drained_nodes(f, found);
}

static void check_superseded_queue(const struct session *s, struct findings *found)
{
    auto_free char *root = client_given_root(s->root) ? NULL : personal_queue_find_superseded();
    if (!root)
        return;
    auto_free char *quoted = shell_quoted(root);
    struct finding *x = finding_add(found, "your personal queue runs beside the system-wide Divvy");
    x->id = "personal-queue-superseded";
    x->severity = SEVERITY_ADVICE;
    finding_why(x, "Its jobs take GPUs that the system's jobs wait for, and commands reach it only "
                   "with --root. List its jobs, and stop it when you no longer need it:");
    finding_next(x, "divvy queue --root %s", quoted);
    finding_next(x, "divvy stop");
}

void doctor_checks_run(const struct session *s, struct facts *f, struct findings *found,
                       char ***warnings)
{
    auto_free char *given = client_root(s->root);
    const char *root = given[0] ? given : "/", *driver_root = getenv("DIVVY_DRIVER_ROOT");
    bool has_gpus = f->inv.gpu_count || f->device_count;
    if (!has_gpus && f->daemon != FACT_YES && cluster_view_applies(s))
        check_login_node(f, found);
    else
        doctor_diagnose(f, found);
    check_config(root, f, found, warnings);
    if (inventory_of(f)->gpu_count) /* a driver that lists no GPU has its own finding */
        check_slurm(driver_root, f, found);
    check_kubernetes(root, driver_root, f, found);
    if (f->daemon == FACT_YES) {
        waiting_layout_check(s, &f->managed, found);
        check_services(s, found);
        check_pausing(s, f);
    }
    check_superseded_queue(s, found);
    findings_finalize(found, f->root);
}
