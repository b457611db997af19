#include "cmd/divvy/admin/doctor_checks.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "base/file.h"
#include "base/paths.h"
#include "base/strv.h"
#include "base/subprocess.h"
#include "client/command/libexec.h"
#include "doctor/kubernetes/gather.h"
#include "slurm/conf/site_read.h"

static void add_unseen(struct facts *f, const char *what, const char *why)
{
    auto_free char *text = text_fmt("%s: %s", what, why);
    strv_add(&f->unseen, text);
}

/* divvyd prints the error, or else a line for each warning and then its verdict. */
static void check_config(const char *root, struct facts *f, struct findings *found,
                         char ***warnings)
{
    struct err e = ERR_INIT;
    auto_free char *file = file_under(root, PATH_CONFIG_FILE);
    auto_free char *divvyd = libexec_daemon_path();
    char *argv[] = { divvyd, (char *)"--check", (char *)"--root", (char *)root, NULL };
    struct subprocess run = { argv, .limit_us = CLOCK_MINUTE, .keep_bytes = SUBPROCESS_OUTPUT_MAX };
    AUTO(subprocess_result) struct subprocess_result end = SUBPROCESS_RESULT_INIT;
    if (access(file, R_OK) < 0) {
        if (errno != ENOENT)
            add_unseen(f, file, strerror(errno));
        return;
    }
    if (subprocess_run(&run, &end, &e) < 0 ||
        (end.status != 1 && subprocess_check_result(&end, "divvyd --check", &e) < 0)) {
        add_unseen(f, file, e.text);
        return;
    }
    char *rest = end.output, *last = NULL;
    for (char *line; (line = strsep(&rest, "\n")) && line[0]; last = line)
        if (last)
            strv_add(warnings, last);
    if (end.status == 0 || !last)
        return;
    struct finding *x = finding_add(found, "divvyd cannot use divvy.yaml");
    x->id = "config-invalid";
    x->severity = SEVERITY_TROUBLE;
    finding_why(x, "%s. Correct the file, then check it:", last);
    finding_next(x, "sudo divvyd --check");
}

/* Pools are known only to divvyd. */
static const struct inventory *inventory_of(const struct facts *f)
{
    return f->daemon == FACT_YES ? &f->managed : &f->inv;
}

/* Drops the findings `id` if the doctor's own rule `own_id` has reported the same problem. */
static void drop_repeats(struct findings *found, const char *id, const char *own_id)
{
    bool reported = false;
    for (size_t i = 0; i < found->count; i++)
        reported = reported || text_same(found->list[i].id, own_id);
    for (size_t i = found->count; reported && i--;) {
        struct finding x = found->list[i];
        if (!text_same(x.id, id))
            continue;
        memmove(&found->list[i], &found->list[i + 1], (found->count - i - 1) * sizeof x);
        found->list[found->count - 1] = x;
        findings_drop_last(found);
    }
}

static void check_slurm(const char *driver_root, struct facts *f, struct findings *found)
{
    struct err e = ERR_INIT;
    AUTO(slurm_site) struct slurm_site site = SLURM_SITE_INIT;
    auto_free char *dir = driver_root ? file_under(driver_root, "/etc/slurm") : NULL;
    int r = slurm_site_read(dir, NULL, &site, &e);
    if (r == 0) {
        /* on failure, slices are not checked */
        (void)device_numbers_read(driver_root ? driver_root : "/", &site.numbers, NULL);
        site.inv = *inventory_of(f); /* borrowed */
        slurm_site_check_files(&site, driver_root);
        r = slurm_check(&site, found, &e);
        site.inv = (struct inventory){ .gpus = NULL };
        drop_repeats(found, "count", "slurm-too-many");
        drop_repeats(found, "count", "slurm-too-few");
        drop_repeats(found, "no_such_file", "slurm-device");
    }
    if (r < 0 && r != -ENOENT)
        add_unseen(f, "Slurm's configuration", e.text);
}

static void check_kubernetes(const char *root, const char *driver_root, struct facts *f,
                             struct findings *found)
{
    struct err e = ERR_INIT;
    AUTO(kubelet_node) struct kubelet_node node = KUBELET_NODE_INIT;
    auto_free char *dir = driver_root ? file_under(driver_root, "/var/lib/kubelet") : NULL;
    bool applies = false;
    for (size_t i = 0; i < f->managed.gpu_count; i++)
        applies = applies || f->managed.gpus[i].pool == POOL_KUBERNETES;
    if (!applies)
        return;
    if (kubelet_node_gather(&(struct kubelet_options){ .dir = dir, .root = root }, &node, &e) < 0) {
        add_unseen(f, "divvy kubernetes check", e.text);
        return;
    }
    node.inv = f->managed; /* borrowed */
    kubelet_check(&node, found);
    node.inv = (struct inventory){ .gpus = NULL };
    for (size_t i = 0; node.unseen && node.unseen[i]; i++)
        strv_add(&f->unseen, node.unseen[i]);
}

void doctor_checks_run(const struct session *s, struct facts *f, struct findings *found,
                       char ***warnings)
{
    auto_free char *given = client_root(s->root);
    const char *root = given[0] ? given : "/", *driver_root = getenv("DIVVY_DRIVER_ROOT");
    check_config(root, f, found, warnings);
    if (inventory_of(f)->gpu_count) /* a driver that lists no GPU has its own finding */
        check_slurm(driver_root, f, found);
    check_kubernetes(root, driver_root, f, found);
    findings_finalize(found, f->root);
}
