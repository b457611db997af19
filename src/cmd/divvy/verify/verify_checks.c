#include "cmd/divvy/verify/verify_checks.h"

#include <stdlib.h>
#include <string.h>

#include "base/strv.h"
#include "base/parse/json_fields.h"
#include "base/parse/string_table.h"
#include "core/health/cuda_start.h"

/* The driver and the CUDA context may use the larger of these. */
#define OVERHEAD_PERCENT 15
#define CONTEXT_BYTES (UINT64_C(512) << 20)

#define NAME_RATIO_MAX 1.5 /* between the memory in a profile's name and its usable memory */

/* ---- names ---- */

static const struct verify_check_info check_infos[VERIFY_ROW_COUNT] = {
    [VERIFY_VISIBLE_DEVICES] = { "sees", "sees this GPU and no other", "docs/user/jobs.md" },
    [VERIFY_MEMORY] = { "memory", "gets all of its memory", "docs/user/jobs.md" },
    [VERIFY_MEMORY_LIMIT] = { "no-more", "gets no more than that", "docs/user/jobs.md" },
    [VERIFY_ISOLATION] = { "neighbour", "cannot open other GPUs", "docs/admin/security.md" },
    [VERIFY_EXCLUSIVE] = { "waits", "makes the next job wait", "docs/user/jobs.md" },
    [VERIFY_RELEASED] = { "back", "leaves it free for others", "docs/admin/security.md" },
    [VERIFY_KERNEL] = { "kernel", "computes a correct result", "docs/reference/hardware.md" },
    [VERIFY_OUTSIDE] = { "outside", "is the only way to open it", "docs/admin/security.md" },
    [VERIFY_PAUSE] = { "pause", "leaves it during a pause", "docs/reference/stops.md" },
    [VERIFY_SLICE] = { "slice", "computes on a slice too", "docs/admin/partitioning.md" },
    [VERIFY_PAIR] = { "pair", "computes on two GPUs", "docs/user/jobs.md" },
    [VERIFY_SHIM] = { "shim", "is limited by the CUDA shim", "docs/admin/sharing.md" },
    [VERIFY_TORCH] = { "torch", "PyTorch computes in a share", "docs/user/shared-gpus.md" },
    [VERIFY_TORCH_SHIM] = { "torch-shim", "the shim limits PyTorch", "docs/admin/sharing.md" },
    [VERIFY_MPS] = { "mps", "computes under MPS", "docs/admin/sharing.md" },
    [VERIFY_INDEX] = { "index", "finds its GPU by index", "docs/reference/hardware.md" },
    [VERIFY_SESSION] = { "session", "NVML sees others' MIG changes", "docs/reference/hardware.md" },
    [VERIFY_NAMES] = { "names", "MIG profiles have true names", "docs/reference/hardware.md" },
    [VERIFY_VGPU] = { "vgpu", "vGPU types are listed", "docs/admin/vgpu.md" },
    [VERIFY_RESTORED] = { "restored", "the GPUs are as before", "docs/reference/hardware.md" },
};

const struct verify_check_info *verify_check_info(enum verify_check p)
{
    return &check_infos[p];
}

const char *verify_result_text(enum verify_result r)
{
    return r == VERIFY_PROVED ? "proved" : r == VERIFY_BROKEN ? "broken" : "not proved";
}

/* ---- findings ---- */

void verify_finding_clear_missed(struct verify_finding *f)
{
    strv_free(take_ptr(f->missed));
    f->inapplicable = 0;
}

void verify_finding_done(struct verify_finding *f)
{
    strv_free(f->parts);
    strv_free(f->broken);
    strv_free(f->missed);
    *f = (struct verify_finding){ .result = VERIFY_NOT_PROVED };
}

void verify_finding_record(struct verify_finding *f, enum verify_result r, const char *text)
{
    char ***list = r == VERIFY_PROVED ? &f->parts : r == VERIFY_BROKEN ? &f->broken : &f->missed;
    for (size_t i = 0; *list && (*list)[i]; i++)
        if (strcmp((*list)[i], text) == 0)
            return;
    strv_add(list, text);
    if (r > f->result && !(r == VERIFY_PROVED && f->unenforced))
        f->result = r;
}

void verify_finding_unenforced(struct verify_finding *f, const char *text)
{
    f->unenforced = true;
    f->result = f->result == VERIFY_BROKEN ? VERIFY_BROKEN : VERIFY_NOT_PROVED;
    verify_finding_record(f, VERIFY_NOT_PROVED, text);
}

void verify_finding_inapplicable(struct verify_finding *f, const char *text)
{
    size_t before = strv_count(f->missed);
    verify_finding_record(f, VERIFY_NOT_PROVED, text);
    f->inapplicable += strv_count(f->missed) - before;
}

bool verify_finding_applies(const struct verify_finding *f)
{
    return f->parts || f->broken || !f->missed || f->inapplicable < strv_count(f->missed);
}

void verify_finding_merge(struct verify_finding *f, const struct verify_finding *from)
{
    for (size_t i = 0; i < strv_count(from->parts); i++)
        verify_finding_record(f, VERIFY_PROVED, from->parts[i]);
    for (size_t i = 0; i < strv_count(from->broken); i++)
        verify_finding_record(f, VERIFY_BROKEN, from->broken[i]);
    for (size_t i = 0; i < strv_count(from->missed); i++) {
        if (from->unenforced)
            verify_finding_unenforced(f, from->missed[i]);
        else if (!verify_finding_applies(from))
            verify_finding_inapplicable(f, from->missed[i]);
        else
            verify_finding_record(f, VERIFY_NOT_PROVED, from->missed[i]);
    }
}

/* In "gpu0: CUDA does not start …", the part from the colon on. NULL for other sentences. */
static const char *cuda_failure_in(const char *text)
{
    const char *colon = text ? strchr(text, ':') : NULL;
    return colon && text_starts(colon, ": " CUDA_START_FAILURE) ? colon : NULL;
}

bool verify_finding_lacks_cuda(const struct verify_finding *f)
{
    for (size_t i = 0; i < strv_count(f->broken); i++)
        if (cuda_failure_in(f->broken[i]))
            return true;
    return false;
}

void verify_finding_add_text(struct text *t, const struct verify_finding *f)
{
    char **list = f->result == VERIFY_PROVED   ? f->parts
                  : f->result == VERIFY_BROKEN ? f->broken
                                               : f->missed;
    size_t n = strv_count(list);
    const char *between = f->result == VERIFY_PROVED ? ", " : "; ";
    const char *last = f->result == VERIFY_PROVED ? " and " : "; ";
    if (!n)
        text_add(t, "not tried");
    for (size_t i = 0; i < n; i++) {
        const char *failure = cuda_failure_in(list[i]);
        if (failure && text_same(failure, cuda_failure_in(list[i + 1]))) /* one remedy for all */
            text_addf(t, "%.*s, ", (int)(failure - list[i]), list[i]);
        else
            text_addf(t, "%s%s", list[i], i + 1 == n ? "" : i + 2 < n ? between : last);
    }
    for (size_t i = 0; f->result == VERIFY_PROVED && f->missed && f->missed[i]; i++)
        text_addf(t, "; %s", f->missed[i]);
}

void verify_finding_recordf(struct verify_finding *f, enum verify_result r, const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    auto_free char *text = text_vfmt(fmt, args);
    va_end(args);
    verify_finding_record(f, r, text);
}

/* ---- the probe's report ---- */

struct report {
    json_t *devices, *nodes;
    bool library, names_slices, refused;
    bool limited;        /* the probe did not try to take all memory */
    uint32_t sms;        /* 0: not reported */
    const char *trouble; /* NULL: none */
    uint64_t taken_bytes;
};

static int read_report(json_t *j, struct report *ret, struct err *e)
{
    struct fields f;
    fields_open(&f, j, "the probe's report", e);
    ret->devices = fields_array(&f, "devices", FIELD_REQUIRED, 1024);
    ret->nodes = fields_array(&f, "nodes", FIELD_REQUIRED, 65536);
    ret->library = fields_bool(&f, "library", true);
    ret->names_slices = fields_bool(&f, "names_slices", true);
    ret->refused = fields_bool(&f, "refused", false);
    ret->limited = fields_bool(&f, "system_memory", false) ||
                   fields_u64(&f, "holds_bytes", FIELD_OPTIONAL, 0, INT64_MAX, 0);
    ret->sms = (uint32_t)fields_u64(&f, "multiprocessors", FIELD_OPTIONAL, 0, UINT32_MAX, 0);
    ret->trouble = fields_text(&f, "trouble", FIELD_OPTIONAL, 1024);
    ret->taken_bytes = fields_u64(&f, "taken_bytes", FIELD_OPTIONAL, 0, INT64_MAX, 0);
    return fields_close(&f, FIELDS_LENIENT);
}

static const char *text_of(json_t *j, const char *key)
{
    const char *s = json_string_value(json_object_get(j, key));
    return s ? s : "?";
}

static bool is_own(const struct verify_allocation *g, const struct report *r, json_t *device)
{
    const char *uuid = text_of(device, "uuid");
    return strcmp(uuid, g->uuid) == 0 || (!r->names_slices && strcmp(uuid, g->gpu_uuid) == 0);
}

static void check_visible_devices(const struct verify_allocation *g, const struct report *r,
                                  struct verify_finding *f)
{
    size_t own = 0, others = 0;
    size_t i;
    json_t *device;
    json_array_foreach(r->devices, i, device)
    {
        if (is_own(g, r, device)) {
            own++;
            continue;
        }
        others++;
        verify_finding_recordf(f, VERIFY_BROKEN, "a job on %s sees %s %s, too", g->address,
                               text_of(device, "name"), text_of(device, "uuid"));
    }
    if (!own)
        verify_finding_recordf(f, VERIFY_BROKEN, "a job on %s does not see it%s%s", g->address,
                               r->trouble ? ": " : "", r->trouble ? r->trouble : "");
    else if (r->sms && r->sms < g->sms)
        verify_finding_recordf(
            f, VERIFY_BROKEN,
            "a job on %s sees %u of its %u multiprocessors; remove the slice and create it again",
            g->address, r->sms, g->sms);
    else if (!others)
        verify_finding_record(f, VERIFY_PROVED, g->address);
}

static uint64_t overhead_bytes(uint64_t mem_bytes)
{
    uint64_t part = mem_bytes / 100 * OVERHEAD_PERCENT;
    return part < CONTEXT_BYTES && mem_bytes > CONTEXT_BYTES ? CONTEXT_BYTES : part;
}

static void check_memory(const struct verify_allocation *g, const struct report *r,
                         struct verify_finding *gets, struct verify_finding *no_more)
{
    AUTO(text) struct text took = TEXT_INIT;
    AUTO(text) struct text has = TEXT_INIT;
    text_add_size(&took, r->taken_bytes);
    text_add_size(&has, g->mem_bytes);
    if (r->trouble || r->limited || !g->mem_bytes) {
        const char *why = r->trouble   ? r->trouble
                          : r->limited ? "it may use system memory, which is not safe to fill"
                                       : "its size is not known";
        verify_finding_recordf(gets, VERIFY_NOT_PROVED, "%s: %s", g->address, why);
        verify_finding_recordf(no_more, VERIFY_NOT_PROVED, "%s: %s", g->address, why);
        return;
    }
    if (r->taken_bytes < g->mem_bytes - overhead_bytes(g->mem_bytes))
        verify_finding_recordf(gets, VERIFY_BROKEN, "a job on %s gets %s of %s", g->address,
                               took.buf, has.buf);
    else
        verify_finding_record(gets, VERIFY_PROVED, g->address);
    if (r->taken_bytes > g->mem_bytes)
        verify_finding_recordf(no_more, VERIFY_BROKEN, "a job on %s gets %s, which has %s",
                               g->address, took.buf, has.buf);
    else if (!r->refused)
        verify_finding_recordf(no_more, VERIFY_NOT_PROVED, "%s: no request for memory was refused",
                               g->address);
    else
        verify_finding_record(no_more, VERIFY_PROVED, g->address);
}

static bool may_open(const struct grant *g, const char *path)
{
    for (size_t i = 0; i < g->count; i++)
        if (strcmp(g->nodes[i].path, path) == 0)
            return true;
    return false;
}

/*
 * cap1 and cap2 are the MIG administration nodes, not GPUs. The device filter blocks them too, so
 * on a single-GPU machine EPERM on them proves that it works. A denial by file mode proves nothing.
 */
static bool is_gpu(const char *path)
{
    return strcmp(path, "/dev/nvidia-caps/nvidia-cap1") != 0 &&
           strcmp(path, "/dev/nvidia-caps/nvidia-cap2") != 0;
}

static void check_isolation(const struct verify_allocation *g, const struct report *r,
                            struct verify_finding *f)
{
    size_t closed = 0, open = 0;
    size_t i;
    json_t *node;
    if (!g->isolation || strcmp(g->isolation, "none") == 0) {
        auto_free char *why = text_fmt("jobs here are not kept from other GPUs: %s",
                                       g->isolation_why ? g->isolation_why : "isolation none");
        if (g->isolation_is_optional)
            verify_finding_inapplicable(f, why);
        else
            verify_finding_record(f, VERIFY_NOT_PROVED, why);
        return;
    }
    if (!g->nodes) {
        verify_finding_recordf(f, VERIFY_NOT_PROVED, "%s: its device nodes are not known",
                               g->address);
        return;
    }
    json_array_foreach(r->nodes, i, node)
    {
        const char *path = text_of(node, "path");
        const char *error = json_string_value(json_object_get(node, "error"));
        bool refused = error != NULL;
        if (may_open(g->nodes, path))
            continue;
        closed += refused && (is_gpu(path) || strcmp(error, "EPERM") == 0);
        open += !refused;
        if (!refused)
            verify_finding_recordf(f, VERIFY_BROKEN, "a job on %s can open %s", g->address, path);
    }
    auto_free char *alone = text_fmt("there is no other GPU beside %s", g->address);
    if (!closed && !open)
        verify_finding_inapplicable(f, alone);
    else if (!open)
        verify_finding_record(f, VERIFY_PROVED, g->address);
}

void verify_check_kernel(const char *address, const json_t *report, struct verify_finding *f)
{
    const json_t *kernel = json_object_get(report, "kernel");
    const char *error = json_string_value(json_object_get(kernel, "error"));
    const char *trouble = json_string_value(json_object_get(report, "trouble"));
    if (error)
        verify_finding_recordf(f, VERIFY_BROKEN, "a kernel fails on %s: %s", address, error);
    else if (json_integer_value(json_object_get(kernel, "devices")) > 0)
        verify_finding_record(f, VERIFY_PROVED, address);
    else
        verify_finding_recordf(f, VERIFY_NOT_PROVED, "%s: %s", address,
                               trouble ? trouble : "no kernel was run");
}

bool verify_check_cuda_quarantine(const struct inventory_gpu *c, struct verify_finding *f)
{
    if (!c->quarantined || !text_starts(c->quarantine, CUDA_START_FAILURE))
        return false;
    verify_finding_recordf(f, VERIFY_BROKEN, "gpu%u: %s", c->gpu.ordinal, c->quarantine);
    return true;
}

static void check_cuda_start(const struct verify_allocation *g, const json_t *report,
                             struct verify_finding *f)
{
    const struct cuda_observation o = {
        .code = (int)json_integer_value(json_object_get(report, "init_error")),
        .uvm_loaded = !g->lacks_uvm,
        .passed_before = true, /* a real job failed, so divvyd's own restrictions are no excuse */
    };
    struct cuda_diagnosis found = cuda_start_diagnose(&o);
    if (found.result == CUDA_START_FAILED)
        verify_finding_recordf(f, VERIFY_BROKEN, "%s: " CUDA_START_FAILURE " (error %d): %s; %s",
                               g->address, o.code, found.cause, found.remedy);
}

void verify_check_report(const struct verify_allocation *g, json_t *report,
                         struct verify_finding all[VERIFY_CHECK_COUNT])
{
    struct err e = ERR_INIT;
    struct report r = { .library = true };
    check_cuda_start(g, report, &all[VERIFY_KERNEL]);
    verify_check_kernel(g->address, report, &all[VERIFY_KERNEL]);
    if (read_report(report, &r, &e) < 0) {
        for (int i = VERIFY_VISIBLE_DEVICES; i <= VERIFY_ISOLATION; i++)
            verify_finding_recordf(&all[i], VERIFY_NOT_PROVED, "%s: %s", g->address, e.text);
        return;
    }
    check_isolation(g, &r, &all[VERIFY_ISOLATION]);
    if (!r.library) { /* no CUDA check is possible */
        for (int i = VERIFY_VISIBLE_DEVICES; i <= VERIFY_MEMORY_LIMIT; i++)
            verify_finding_recordf(&all[i], VERIFY_NOT_PROVED, "CUDA cannot be used here: %s",
                                   r.trouble ? r.trouble : "there is no libcuda.so.1");
        return;
    }
    check_visible_devices(g, &r, &all[VERIFY_VISIBLE_DEVICES]);
    check_memory(g, &r, &all[VERIFY_MEMORY], &all[VERIFY_MEMORY_LIMIT]);
}

void verify_check_share(uint32_t gpu, bool enforced, json_t *report, struct verify_finding *f)
{
    struct err e = ERR_INIT;
    struct report r = { .library = true };
    AUTO(text) struct text seen = TEXT_INIT;
    bool tried = report && read_report(report, &r, &e) == 0 && !r.trouble;
    if (tried && r.taken_bytes > VERIFY_SHARE_BYTES) {
        text_add(&seen, ": a share of ");
        text_add_size(&seen, VERIFY_SHARE_BYTES);
        text_add(&seen, " took ");
        text_add_size(&seen, r.taken_bytes);
    }
    if (!enforced) {
        auto_free char *why =
            text_fmt("not enforced by the driver for shares of gpu%u%s", gpu, seen.buf);
        verify_finding_unenforced(f, why);
    } else if (seen.len) {
        verify_finding_recordf(f, VERIFY_BROKEN, "the driver's limit does not hold on gpu%u%s", gpu,
                               seen.buf);
    } else if (tried && r.refused) {
        verify_finding_recordf(f, VERIFY_PROVED, "a share of gpu%u", gpu);
    } else {
        verify_finding_recordf(f, VERIFY_NOT_PROVED, "the limit of a share of gpu%u was not tried",
                               gpu);
    }
}

/* Why the probe's kernel did not pass on `devices` devices, or NULL. */
static const char *kernel_defect(json_t *report, json_int_t devices)
{
    const json_t *kernel = json_object_get(report, "kernel");
    const char *error = json_string_value(json_object_get(kernel, "error"));
    const char *trouble = json_string_value(json_object_get(report, "trouble"));
    if (error || trouble)
        return error ? error : trouble;
    bool all = json_integer_value(json_object_get(kernel, "devices")) == devices &&
               json_array_size(json_object_get(report, "devices")) == (size_t)devices;
    return all ? NULL : "the job does not see exactly its GPUs";
}

/* CUDA runs without a server that it cannot reach. Older drivers do not say so. */
void verify_check_mps(uint32_t gpu, json_t *report, struct verify_finding *f)
{
    const json_t *client = json_object_get(json_object_get(report, "kernel"), "mps");
    const char *defect = kernel_defect(report, 1);
    if (!defect && json_is_false(client))
        defect = "the job ran without its MPS server";
    if (defect)
        verify_finding_recordf(f, VERIFY_BROKEN, "gpu%u: %s", gpu, defect);
    else if (json_is_true(client))
        verify_finding_recordf(f, VERIFY_PROVED, "gpu%u", gpu);
    else
        verify_finding_recordf(f, VERIFY_NOT_PROVED,
                               "gpu%u: the driver does not say whether MPS was used", gpu);
}

void verify_check_pair(const struct verify_allocation *g, json_t *report, struct verify_finding *f)
{
    AUTO(verify_finding) struct verify_finding isolation = { .result = VERIFY_NOT_PROVED };
    const struct report r = { .nodes = json_object_get(report, "nodes") };
    const char *defect = kernel_defect(report, 2);
    check_isolation(g, &r, &isolation);
    if (defect)
        verify_finding_recordf(f, VERIFY_BROKEN, "%s: %s", g->address, defect);
    else if (isolation.result == VERIFY_PROVED || !verify_finding_applies(&isolation))
        verify_finding_record(f, VERIFY_PROVED, g->address);
    else
        verify_finding_merge(f, &isolation);
}

void verify_check_index(const struct verify_allocation *g, json_t *report, struct verify_finding *f)
{
    struct err e = ERR_INIT;
    struct report r = { .library = true };
    if (read_report(report, &r, &e) < 0)
        verify_finding_recordf(f, VERIFY_NOT_PROVED, "%s: %s", g->address, e.text);
    else if (!r.library)
        verify_finding_recordf(f, VERIFY_NOT_PROVED, "%s: CUDA cannot be used here", g->address);
    else
        check_visible_devices(g, &r, f);
}

/* ---- profile names ---- */

/* "3g.40gb" has three compute slices, and is named after its part of the GPU's nominal memory. */
static bool name_fits(const struct profile *p)
{
    auto_free char *prefix = text_fmt("%ug.", p->slices);
    if (!text_starts(p->name, prefix))
        return false;
    char *unit;
    double named_bytes = (double)strtoul(p->name + strlen(prefix), &unit, 10) * (1 << 30);
    double ratio = named_bytes / (double)p->mem_bytes;
    return text_starts(unit, "gb") && ratio < NAME_RATIO_MAX && ratio > 1 / NAME_RATIO_MAX;
}

void verify_check_names(const struct gpu *c, struct verify_finding *f)
{
    const struct gpu_model *b = &c->gpu_model;
    for (const struct profile *p = b->profiles; p < b->profiles + b->profile_count; p++) {
        if (name_fits(p) && gpu_model_profile_by_name(b, p->name) == p)
            continue;
        AUTO(text) struct text size = TEXT_INIT;
        text_add_size(&size, p->mem_bytes);
        verify_finding_recordf(
            f, VERIFY_BROKEN, "gpu%u: the driver names profile %u (%ug, %s) '%s'%s", c->ordinal,
            p->id, p->slices, size.buf, p->name, name_fits(p) ? ", like another" : "");
        return;
    }
    if (b->profile_count)
        verify_finding_recordf(f, VERIFY_PROVED, "gpu%u", c->ordinal);
    else
        verify_finding_recordf(f, VERIFY_NOT_PROVED, "gpu%u: the driver lists no MIG profile",
                               c->ordinal);
}

/* ---- the competing job ---- */

enum verify_wait verify_wait_of(const char *code)
{
    static const char *const for_gpu[] = { "no_room", "reserved", "kept", "busy", "busy_alike" };
    if (!code || strcmp(code, "none") == 0 || strcmp(code, "next") == 0)
        return WAIT_UNDECIDED;
    return STRING_TABLE_HAS(code, for_gpu) ? WAIT_FOR_GPU : WAIT_OTHERWISE;
}

void verify_check_exclusive(const struct verify_competing_job *n, struct verify_finding *f)
{
    if (n->got && n->same)
        verify_finding_recordf(f, VERIFY_BROKEN, "%s was given to another job while one had %s",
                               n->got, n->held);
    else if (n->got)
        verify_finding_recordf(f, VERIFY_NOT_PROVED, "the next job got %s, which was free", n->got);
    else if (verify_wait_of(n->code) == WAIT_FOR_GPU)
        verify_finding_record(f, VERIFY_PROVED, n->held);
    else
        verify_finding_recordf(f, VERIFY_NOT_PROVED, "the next job waits for something else: %s",
                               n->reason);
}
