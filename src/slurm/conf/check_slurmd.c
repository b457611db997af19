/* The rule that slurmd runs, with the commands that return the node to service. */
#include <string.h>

#include "base/cleanup.h"
#include "slurm/conf/config_lookups.h"

static bool has_pool_slurm(const struct inventory *inv)
{
    for (size_t i = 0; i < inv->gpu_count; i++)
        if (inv->gpus[i].pool == POOL_SLURM)
            return true;
    return false;
}

static bool is_lost(const struct inventory_gpu *c)
{
    return c->gpu.health == GPU_LOST;
}

static bool is_file_of_lost_gpu(const char *path, void *arg)
{
    const struct slurm_rule_context *l = arg;
    if (slurm_is_missing(l, path))
        return true;
    if (!text_starts(path, "/dev/nvidia") || !text_is_digits(path + strlen("/dev/nvidia")))
        return false;
    const struct inventory_gpu *c = slurm_gpu_of(l, path);
    return !c || is_lost(c);
}

static bool lists_lost_gpu(const struct slurm_rule_context *l)
{
    const struct slurm_line *line;
    for (size_t i = 0; (line = slurm_gres_line(l, &i));)
        if (slurm_hostlist_for_each(slurm_line_files(line), is_file_of_lost_gpu, (void *)l))
            return true;
    return false;
}

/* install.sh refuses to replace files that were edited in place. */
static void advise_installer(const struct slurm_site *s, struct finding *x)
{
    AUTO(text) struct text servers = TEXT_INIT;
    for (size_t i = 0; i < s->conf.count; i++) {
        const char *name = slurm_value(&s->conf.lines[i], "NodeName");
        if (name && !slurm_list_has("DEFAULT,could-be", name))
            text_addf(&servers, "%s%s", servers.len ? "," : "", name);
    }
    finding_why(x, "Run the last three commands as root on %s.",
                slurm_conf_value(&s->conf, "SlurmctldHost"));
    finding_next(x, "mv ~/slurm ~/slurm.$(date +%%s)");
    finding_next(x, "divvy --host %s slurm conf --dir ~/slurm", servers.buf);
    finding_next(x, "~/slurm/install.sh");
}

static void advise_new_files(const struct slurm_site *s, struct finding *x)
{
    finding_why(x, "It exits because gres.conf lists a GPU that is missing. Repair the GPU and "
                   "reboot, or go on without it.");
    for (size_t i = 0; i < s->inv.gpu_count; i++)
        if (s->inv.gpus[i].pool == POOL_SLURM && is_lost(&s->inv.gpus[i]))
            finding_next(x, "sudo divvy pool gpu%u off", s->inv.gpus[i].gpu.ordinal);
    if (s->has_installer) {
        advise_installer(s, x);
        return;
    }
    finding_why(x, "Remove it from gres.conf and from the node's Gres= in slurm.conf, on all "
                   "machines. Restart slurmctld on the controller, and then slurmd here.");
    finding_next(x, "sudo systemctl restart slurmd");
}

void slurm_check_slurmd(const struct slurm_rule_context *l)
{
    if (!l->site->slurmd_absent || !has_pool_slurm(&l->site->inv))
        return;
    struct finding *x =
        finding_add(l->ret, "slurmd is not running, so no job starts on %s", l->site->node);
    x->id = "slurmd_down";
    x->severity = SEVERITY_TROUBLE;
    if (lists_lost_gpu(l)) {
        advise_new_files(l->site, x);
        return;
    }
    finding_why(x, "Start it. If it exits again, 'slurmd -D' prints the reason.");
    finding_next(x, "sudo systemctl restart slurmd");
}
