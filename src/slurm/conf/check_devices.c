/* Rules about gres.conf: does Slurm hand out the GPUs that there are, each once? */
#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/arch.h"
#include "base/cleanup.h"
#include "slurm/conf/rules.h"

#define GRES l->site->gres_name

char *slurm_detected_name(const struct gpu *c, const char *profile)
{
    struct text t = TEXT_INIT;
    for (const char *p = c->gpu_model.name; *p; p++)
        text_addf(&t, "%c", *p == ' ' ? '_' : tolower((unsigned char)*p));
    text_addf(&t, "%s%s", profile ? "_" : "", profile ? profile : "");
    return text_take(&t);
}

/* The lines of gres.conf for all GPUs that Divvy does not allocate. */
static char *lines_of_all(const struct slurm_rule_context *l)
{
    struct text t = TEXT_INIT;
    for (size_t i = 0; i < l->site->inv.gpu_count; i++)
        if (!slurm_is_divvy_managed(&l->site->inv.gpus[i]))
            slurm_add_gres_lines(l, &l->site->inv.gpus[i], &t);
    return t.len ? text_take(&t)
                 : text_dup("list no gpu for this node, in gres.conf or in its Gres=");
}

/* All that is there now, as it would be written without AutoDetect. */
static char *all_lines(const struct slurm_rule_context *l)
{
    auto_free char *lines = lines_of_all(l);
    return text_fmt("AutoDetect=off\n%s", lines);
}

/* ---- AutoDetect=nvml ---- */

static void finds_what_others_have(const struct slurm_rule_context *l)
{
    AUTO(text) struct text t = TEXT_INIT;
    for (size_t i = 0; l->autodetect && i < l->site->inv.gpu_count; i++) {
        const struct inventory_gpu *c = &l->site->inv.gpus[i];
        if (c->pool == POOL_QUEUE || c->pool == POOL_KUBERNETES)
            text_addf(&t, "%sgpu%u", t.len ? ", " : "", c->gpu.ordinal);
    }
    if (t.len)
        slurm_add_finding(
            l, SEVERITY_TROUBLE, "two_masters", GRES, l->autodetect,
            text_fmt("Slurm takes every GPU that it finds, also %s, which Divvy gives to "
                     "others: two jobs would meet there",
                     t.buf),
            all_lines(l));
}

static void cannot_follow_a_cut(const struct slurm_rule_context *l)
{
    for (size_t i = 0; l->autodetect && i < l->site->inv.gpu_count; i++) {
        const struct inventory_gpu *c = &l->site->inv.gpus[i];
        if (c->pool != POOL_SLURM || !slurm_is_partitioned(c))
            continue;
        slurm_add_finding(
            l, SEVERITY_TROUBLE, "autodetect", GRES, l->autodetect,
            text_fmt("Slurm finds slices when slurmd starts, and gpu%u may be cut at any "
                     "time; the restart that it needs then ends and requeues all GPU jobs "
                     "of this node",
                     c->gpu.ordinal),
            all_lines(l));
        return;
    }
}

/* A slice whose long name has this type in it though it is not what the type says; NULL: none. */
static char *wrong_slice(const struct slurm_rule_context *l, const char *type)
{
    for (size_t i = 0; i < l->site->inv.gpu_count; i++) {
        const struct gpu *c = &l->site->inv.gpus[i].gpu;
        for (size_t k = 0; c->mig_now && k < c->slice_count; k++) {
            struct allocation p = allocation_of_slice(c, &c->slices[k], 0);
            auto_free char *name = slurm_detected_name(c, p.profile);
            size_t len = strlen(name), own = strlen(type);
            bool ends = len >= own && strcasecmp(name + len - own, type) == 0;
            auto_free char *whole = slurm_detected_name(c, NULL);
            bool other = strcasestr(whole, type) || slurm_type_is_slice(type); /* "1g" is neither */
            if (strcasestr(name, type) && !ends && other)
                return take_ptr(name);
        }
    }
    return NULL;
}

static void type_fits_another(const struct slurm_rule_context *l)
{
    struct slurm_gres g;
    bool detects = slurm_detection(l->site) == SLURM_DETECT_SLICES;
    for (const char *at = l->has; detects && slurm_gres_next(&at, &g);) {
        auto_free char *slice =
            g.type[0] && strcasecmp(g.name, "gpu") == 0 ? wrong_slice(l, g.type) : NULL;
        if (!slice)
            continue;
        slurm_add_finding(
            l, SEVERITY_TROUBLE, "type_fits_slice", l->site->conf_name, l->node,
            text_fmt("a type fits every GPU whose long name has it in it: %s fits the slice "
                     "%s, too, and whoever asks for a whole card gets that slice",
                     g.type, slice),
            all_lines(l));
        return;
    }
}

static void slices_are_not_detected(const struct slurm_rule_context *l)
{
    if (slurm_detection(l->site) != SLURM_DETECT_GPUS || slurm_listed_gpus(l->site))
        return;
    for (size_t i = 0; i < l->site->inv.gpu_count; i++) {
        const struct inventory_gpu *c = &l->site->inv.gpus[i];
        if (!c->gpu.mig_now || slurm_is_divvy_managed(c))
            continue;
        slurm_add_finding(
            l, SEVERITY_TROUBLE, "slices_undetected", GRES, l->autodetect,
            text_fmt("gpu%u is in MIG mode, and AutoDetect=nvidia does not detect slices",
                     c->gpu.ordinal),
            text_dup("AutoDetect=nvml"));
        return;
    }
}

/* ---- counts ---- */

static bool count_name(const char *name, void *arg)
{
    (void)name;
    return ++*(uint64_t *)arg > SLURM_DEVICES_MAX;
}

uint64_t slurm_line_devices(const struct slurm_line *line)
{
    const char *files = slurm_line_files(line), *count = slurm_value(line, "Count");
    uint64_t n = 0;
    if (slurm_value(line, "MultipleFiles"))
        return 1;
    if (files[0])
        (void)slurm_hostlist_for_each(files, count_name, &n); /* counts */
    else if (count)
        n = strtoull(count, NULL, 10);
    return files[0] || count ? n : 1;
}

static uint64_t present(const struct slurm_rule_context *l)
{
    uint64_t n = 0;
    for (size_t k = 0; l->autodetect && k < l->site->inv.gpu_count; k++) {
        const struct gpu *c = &l->site->inv.gpus[k].gpu;
        n += c->mig_now ? c->slice_count : 1;
    }
    return l->autodetect ? n : slurm_listed_gpus(l->site);
}

static void counts_differ(const struct slurm_rule_context *l)
{
    uint64_t says = slurm_gres_sum(l->has, "gpu", NULL), is = present(l);
    bool known =
        l->autodetect ? l->site->inv.gpu_count > 0 : slurm_detection(l->site) == SLURM_DETECT_OFF;
    if (!known || says == is)
        return;
    if (!is && !l->autodetect) {
        slurm_add_finding(l, SEVERITY_TROUBLE, "no_gpu_files", GRES, NULL,
                          text_fmt("%s has Gres=gpu:%" PRIu64
                                   ", but no File= or AutoDetect applies to it: "
                                   "slurmd ignores GPUs without device files",
                                   l->site->node, says),
                          lines_of_all(l));
        return;
    }
    const char *where = l->autodetect ? "on this node" : "in gres.conf";
    char *wrong =
        !says       ? text_fmt("Slurm hands out none of the %" PRIu64 " GPUs here: the line has no "
                                     "Gres=gpu",
                               is)
        : says > is ? text_fmt("the line counts %" PRIu64 " GPUs, and there are %" PRIu64
                               " %s: Slurm takes "
                               "the node out of service",
                               says, is, where)
                    : text_fmt("the line counts %" PRIu64 " GPUs, and there are %" PRIu64
                               " %s: the rest is "
                               "given to nobody, and every job may open it",
                               says, is, where);
    slurm_add_finding(l, SEVERITY_TROUBLE, "count", l->site->conf_name, l->node, wrong,
                      text_fmt("NodeName=%s … Gres=gpu:%" PRIu64, l->site->node, is));
}

/* ---- files ---- */

struct file_look {
    const struct slurm_rule_context *look;
    const struct slurm_line *line;
};

static bool look_at_file(const char *path, void *arg)
{
    const struct file_look *f = arg;
    const struct slurm_rule_context *l = f->look;
    const struct inventory_gpu *c = slurm_gpu_of(l, path);
    if (slurm_is_missing(l, path))
        slurm_add_finding(
            l, SEVERITY_TROUBLE, "no_such_file", GRES, f->line,
            text_fmt("%s is not there, so slurmd does not start, or takes the node out of "
                     "service",
                     path),
            lines_of_all(l));
    else if (c && (c->pool == POOL_QUEUE || c->pool == POOL_KUBERNETES))
        slurm_add_finding(
            l, SEVERITY_TROUBLE, "two_masters", GRES, f->line,
            text_fmt("gpu%u is in Divvy's pool %s: two jobs would meet there", c->gpu.ordinal,
                     gpu_pool_name(c->pool)),
            text_fmt("leave %s out, or: divvy pool gpu%u slurm", path, c->gpu.ordinal));
    else if (c && slurm_is_divvy_managed(c))
        slurm_add_finding(
            l, SEVERITY_TROUBLE, "partitioned", GRES, f->line,
            text_fmt("Divvy partitions gpu%u, and this line lets Slurm allocate it too: "
                     "a job can get a GPU that it cannot use",
                     c->gpu.ordinal),
            text_fmt("remove %s here, and lower the node's count in slurm.conf", path));
    return false;
}

static void look_at_files(const struct slurm_rule_context *l)
{
    const struct slurm_line *line;
    for (size_t i = 0; (line = slurm_gres_line(l, &i));) {
        struct file_look f = { .look = l, .line = line };
        (void)slurm_hostlist_for_each(slurm_line_files(line), look_at_file, &f); /* all of them */
    }
}

/* ---- slices ---- */

struct wanted {
    const struct grant *grant;
    size_t found;
    const struct inventory_gpu *gpu;
    const struct slurm_rule_context *look;
};

static bool find_gpu(const char *path, void *arg)
{
    struct wanted *w = arg;
    w->gpu = slurm_gpu_of(w->look, path);
    return w->gpu != NULL;
}

static bool find_node_of_grant(const char *path, void *arg)
{
    struct wanted *w = arg;
    for (size_t i = 0; i < w->grant->count; i++)
        w->found += strcmp(w->grant->nodes[i].path, path) == 0;
    return false;
}

/* Do the files of a line belong to a slice of that type which is there? */
static bool is_slice(const struct slurm_rule_context *l, const struct inventory_gpu *c,
                     const char *type, const char *files)
{
    for (size_t i = 0; i < c->gpu.slice_count; i++) {
        AUTO(grant) struct grant g = GRANT_INIT;
        struct allocation p = allocation_of_slice(&c->gpu, &c->gpu.slices[i], 0);
        struct wanted w = { .grant = &g };
        if ((slurm_type_is_slice(type) && !strcasestr(type, p.profile)) ||
            grant_allocation(&l->site->numbers, &c->gpu, &p, &g, NULL) < 0)
            continue;
        (void)slurm_hostlist_for_each(files, find_node_of_grant, &w); /* counts */
        if (w.found == g.count)
            return true;
    }
    return false;
}

static void slices_are_others(const struct slurm_rule_context *l)
{
    const struct slurm_line *line;
    for (size_t i = 0; l->site->numbers.caps_major && (line = slurm_gres_line(l, &i));) {
        const char *type = slurm_value(line, "Type"), *files = slurm_line_files(line);
        struct wanted w = { .look = l };
        if (slurm_is_sharing_gres(slurm_value(line, "Name")) ||
            !slurm_hostlist_for_each(files, find_gpu, &w) || slurm_is_divvy_managed(w.gpu))
            continue;
        type = type ? type : "slice"; /* Type is optional, and may be any word */
        bool slice = slurm_type_is_slice(type) || strstr(files, "/nvidia-caps/");
        if (slice == w.gpu->gpu.mig_now && (!slice || is_slice(l, w.gpu, type, files)))
            continue;
        AUTO(text) struct text right = TEXT_INIT;
        slurm_add_gres_lines(l, w.gpu, &right);
        uint32_t gpu = w.gpu->gpu.ordinal;
        char *wrong =
            !slice ? text_fmt("gpu%u is in MIG mode: a job that may open its file alone can "
                              "use nothing of it",
                              gpu)
            : !w.gpu->gpu.mig_now
                ? text_fmt("gpu%u is not cut: a job that asks for %s gets all of it", gpu, type)
                : text_fmt("these are not the files of a %s that gpu%u has now: a job gets "
                           "another slice, or none",
                           type, gpu);
        slurm_add_finding(l, SEVERITY_TROUBLE, "slice_files", GRES, line, wrong, text_take(&right));
    }
}

static void library_has_no_link(const struct slurm_rule_context *l)
{
    if (l->autodetect && strcasestr(slurm_value(l->autodetect, "AutoDetect"), "nvml") &&
        l->site->no_nvml_link)
        slurm_add_finding(
            l, SEVERITY_NOTE, "nvml_link", GRES, l->autodetect,
            text_dup("Slurm opens libnvidia-ml.so, and here is only libnvidia-ml.so.1: it "
                     "finds no GPU"),
            text_dup("sudo ln -s libnvidia-ml.so.1 "
                     "/usr/lib/" ARCH_NAME "-linux-gnu/libnvidia-ml.so"));
}

slurm_rule *const slurm_device_rules[] = {
    finds_what_others_have, cannot_follow_a_cut,     type_fits_another,
    counts_differ,          look_at_files,           slices_are_others,
    library_has_no_link,    slices_are_not_detected, NULL,
};
