/* `divvy --host A,B,C slurm conf`: Slurm's files and accounts for a new cluster of these servers. */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "base/file.h"
#include "base/parse/json_fields.h"
#include "base/paths.h"
#include "cmd/divvy/admin/slurm.h"
#include "cmd/divvy/admin/slurm_accounts.h"
#include "cmd/divvy/remote/hosts.h"
#include "slurm/conf/new_cluster.h"

/* An ordinary user's PATH lacks slurmd. */
#define SLURMD "sh -c 'PATH=$PATH:/usr/sbin:/usr/local/sbin; slurmd %s'"

/* What the servers report, in the order of --host. */
struct survey {
    char **hardware;
    struct slurm_new_node nodes[SERVERS_MAX];
    size_t count;
    uint32_t release;
    struct divvyd_config config; /* of the first */
};

static void survey_done(struct survey *v)
{
    for (size_t i = 0; i < v->count; i++)
        inventory_done(&v->nodes[i].inventory);
    strv_free(v->hardware);
    divvyd_config_done(&v->config);
}

static int ask_slurmd(const struct session *s, const char *option, char ***ret, struct err *e)
{
    auto_free char *command = text_fmt(SLURMD, option);
    return hosts_output(s->hosts, command, NULL, ret, e);
}

static int read_release(const struct session *s, struct survey *v, struct err *e)
{
    char **versions = NULL;
    int r = ask_slurmd(s, "-V", &versions, e);
    for (size_t i = 0; r == 0 && versions[i]; i++) {
        v->release = slurm_parse_release(versions[i]);
        if (!v->release || v->release != slurm_parse_release(versions[0]))
            r = err_set(e, -EINVAL,
                        "the servers need the same release of Slurm; compare slurmd -V");
    }
    strv_free(versions);
    return r;
}

static int read_gpus(const struct session *s, const char *root, struct survey *v, struct err *e)
{
    char **outputs = NULL;
    int r = hosts_output(s->hosts, "divvy gpus --json --root", root, &outputs, e);
    for (size_t i = 0; r == 0 && outputs[i]; i++) {
        auto_json json_t *json = NULL;
        r = json_parse(outputs[i], strlen(outputs[i]), "the list of GPUs", &json, e);
        if (r == 0)
            r = inventory_from_json(json, &v->nodes[i].inventory, e);
        v->nodes[i].hardware = v->hardware[i];
        v->count += r == 0;
    }
    strv_free(outputs);
    return r;
}

static int read_config(const struct session *s, const char *root, struct survey *v, struct err *e)
{
    auto_free char *first = text_fmt("%.*s", (int)strcspn(s->hosts, ","), s->hosts);
    auto_free char *path = file_under(root, PATH_CONFIG_FILE);
    auto_free char *name = text_fmt("%s:%s", first, path);
    char **texts = NULL;
    int r = hosts_output(first, "sh -c 'test -e \"$0\" || exit 0; cat \"$0\"'", path, &texts, e);
    if (r == 0)
        r = divvyd_config_parse(name, texts[0], strlen(texts[0]), &v->config, e);
    strv_free(texts);
    return r;
}

static char *list_profiles(const struct survey *v)
{
    struct text t = TEXT_INIT;
    for (size_t i = 0; i < v->count; i++) {
        AUTO(slurm_counts) struct slurm_counts counts = { .constant = true, .all_requests = true };
        slurm_count_gres(&v->nodes[i].inventory, &counts);
        for (size_t k = 0; k < counts.count; k++)
            if (counts.rows[k].units && counts.rows[k].max)
                text_addf(&t, "%s,", counts.rows[k].name);
    }
    return text_take(&t);
}

/* Those of the model that has the most, so that a limit of one GPU admits any GPU. */
static uint32_t units_per_gpu(const struct survey *v)
{
    uint32_t units = 0;
    for (size_t i = 0; i < v->count; i++) {
        AUTO(slurm_counts) struct slurm_counts counts = { .constant = true, .all_requests = true };
        slurm_count_gres(&v->nodes[i].inventory, &counts);
        if (counts.units_max && counts.gpu_units > units)
            units = counts.gpu_units;
    }
    return units ? units : SLURM_GPU_UNITS;
}

static int generate(const struct session *s, const struct survey *v, struct slurm_file *ret,
                    struct err *e)
{
    AUTO(text) struct text script = TEXT_INIT, tres = TEXT_INIT;
    auto_free char *plugin = slurm_plugin_path(v->release), *profiles = list_profiles(v);
    char controller[256] = "";
    if (gethostname(controller, sizeof controller - 1) < 0)
        return err_sys(e, "cannot read the host name");
    controller[strcspn(controller, ".")] = '\0';
    int r = slurm_accounts_script(&v->config, profiles, units_per_gpu(v), &script, &tres, e);
    const struct slurm_new_cluster cluster = {
        .controller = controller,
        .host = { .plugin = plugin, .root = s->root, .release = v->release, .all_requests = true },
        .nodes = v->nodes,
        .count = v->count,
        .default_time_us = v->config.default_time_us,
        .max_time_us = v->config.max_time_us,
        .half_life_us = v->config.half_life_us,
        .tres = tres.buf,
        .gpu_units = profiles[0] ? units_per_gpu(v) : 0,
    };
    if (r == 0)
        r = slurm_new_cluster_files(&cluster, ret, e);
    while (ret->name)
        ret++;
    *ret = (struct slurm_file){ "accounts.sh", text_take(&script) };
    return r;
}

int slurm_cluster_conf(const struct session *s, const struct slurm_args *c)
{
    AUTO(survey) struct survey v = { .count = 0 };
    struct slurm_file files[SLURM_FILES_MAX] = { { .name = NULL } };
    struct err e = ERR_INIT;
    const char *root = s->root ? s->root : "/";
    int r = ask_slurmd(s, "-C", &v.hardware, &e);
    if (r == 0)
        r = read_release(s, &v, &e);
    if (r == 0)
        r = read_gpus(s, root, &v, &e);
    if (r == 0)
        r = read_config(s, root, &v, &e);
    if (r == 0)
        r = generate(s, &v, files, &e);
    int status = r < 0 ? subcommand_fail(s, &e) : slurm_output_files(s, c->dir, files);
    slurm_files_done(files);
    return status;
}
