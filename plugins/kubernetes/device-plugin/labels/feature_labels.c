#include "kubernetes/device-plugin/labels/feature_labels.h"

#include <inttypes.h>
#include <string.h>

#include "base/cleanup.h"
#include "kubernetes/transport/apiserver.h"
#include "kubernetes/transport/json_items.h"
#include "kubernetes/device-plugin/replicas.h"
#include "base/parse/json_fields.h"

#define DOMAIN "nvidia.com/"
#define WRITTEN "gpu.divvy/feature-labels" /* annotations */
#define OTHERS "nfd.node.kubernetes.io/feature-labels"

#define MIB (INT64_C(1) << 20)
#define VALUE_MAX 63u
#define ENDS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"

/* Of a profile: what the label is called, and where the board has it. */
static const struct {
    const char *label, *key;
} attributes[] = {
    { "memory", "mem_bytes" },         { "multiprocessors", "sms" },
    { "slices.gi", "slices" },         { "engines.copy", "copy_engines" },
    { "engines.decoder", "decoders" }, { "engines.encoder", "encoders" },
    { "engines.jpeg", "jpegs" },       { "engines.ofa", "ofas" },
};
#define ATTRIBUTES (sizeof attributes / sizeof *attributes)

/* Cards of one model, or slices of one profile. */
struct kind {
    char name[DEVICE_NAME_SIZE];
    char model[DEVICE_NAME_SIZE]; /* of the cards that the slices are on */
    size_t count, whole;          /* those that are not cut */
    int64_t mem_bytes, major, minor;
    int64_t ci_slices, numbers[ATTRIBUTES]; /* -1: not known */
};

struct kinds {
    struct kind *list;
    size_t count, alloc;
};

struct found {
    struct kinds models, profiles;
    bool capable;
};

static void found_done(struct found *f)
{
    free(f->models.list);
    free(f->profiles.list);
}

static struct kind *kind_of(struct kinds *k, const char *name)
{
    for (size_t i = 0; i < k->count; i++)
        if (strcmp(k->list[i].name, name) == 0)
            return &k->list[i];
    ARRAY_ROOM(k->list, k->alloc, k->count + 1);
    k->list[k->count] = (struct kind){ .count = 0 };
    text_fit(k->list[k->count].name, sizeof k->list->name, name);
    return &k->list[k->count++];
}

/* ---- what divvyd says ---- */

static void read_profile(struct kind *k, const char *profiles)
{
    const char *names[ATTRIBUTES + 1] = { "name" }, *v[ATTRIBUTES + 1];
    for (size_t i = 0; i < ATTRIBUTES; i++) {
        names[i + 1] = attributes[i].key;
        k->numbers[i] = -1;
    }
    AUTO(json_items) struct json_items list = json_items_at_path(profiles, "");
    for (char *p; (p = json_items_next(&list));) {
        json_item_members(p, names, v, ATTRIBUTES + 1);
        for (size_t i = 0; json_item_equals(v[0], k->name) && i < ATTRIBUTES; i++)
            k->numbers[i] = json_item_number(v[i + 1], -1);
    }
    if (k->numbers[0] > 0)
        k->numbers[0] /= MIB;
}

/* One that shares its GPU instance has no name of NVIDIA's, as in devices.c. */
static void read_slice(struct found *f, const char *model, const char *profiles, char *slice)
{
    static const char *const names[] = { "profile", "full", "ci_slices" };
    const char *v[3];
    char profile[DEVICE_NAME_SIZE];
    json_item_members(slice, names, v, 3);
    json_item_text(v[0], profile, sizeof profile);
    if (!profile[0] || !json_item_equals(v[1], "true"))
        return;
    struct kind *k = kind_of(&f->profiles, profile);
    if (k->count++)
        return;
    text_fit(k->model, sizeof k->model, model);
    k->ci_slices = json_item_number(v[2], -1);
    read_profile(k, profiles);
}

static void read_gpu(struct found *f, char *gpu)
{
    enum { POOL, GPU_MODEL, CAPABLE, MIG, MEMORY, SLICES, COUNT };
    static const char *const names[COUNT] = { "pool",    "board",           "mig_capable",
                                              "mig_now", "mem_total_bytes", "slices" };
    enum { NAME, MAJOR, MINOR, PROFILES, GPU_MODEL_COUNT };
    static const char *const of_gpu_model[GPU_MODEL_COUNT] = { "name", "cc_major", "cc_minor",
                                                               "profiles" };
    const char *v[COUNT], *b[GPU_MODEL_COUNT];
    char name[DEVICE_NAME_SIZE];
    json_item_members(gpu, names, v, COUNT);
    json_item_members((char *)(uintptr_t)v[GPU_MODEL], of_gpu_model, b, GPU_MODEL_COUNT);
    json_item_text(b[NAME], name, sizeof name);
    if (!json_item_equals(v[POOL], "kubernetes") || !name[0])
        return;
    bool cut = json_item_equals(v[MIG], "true");
    struct kind *k = kind_of(&f->models, name);
    k->count++;
    k->whole += !cut;
    k->mem_bytes = json_item_number(v[MEMORY], k->mem_bytes); /* a card that is lost says nothing */
    k->major = json_item_number(b[MAJOR], k->major);
    k->minor = json_item_number(b[MINOR], k->minor);
    f->capable = f->capable || json_item_equals(v[CAPABLE], "true");
    struct json_items slices = json_items_in_value(v[SLICES]);
    for (char *slice; cut && (slice = json_items_next(&slices));)
        read_slice(f, name, b[PROFILES], slice);
}

/* ---- labels ---- */

/* What a label's value may have; blanks become '-'. */
static char *value_of(const char *text)
{
    AUTO(text) struct text t = TEXT_INIT;
    bool blank = false;
    for (; *text; text++) {
        bool end = strchr(ENDS, *text);
        blank = blank || *text == ' ';
        if (!end && (!t.len || !strchr("-_.", *text)))
            continue;
        text_addf(&t, "%s%c", blank && t.len ? "-" : "", *text);
        blank = false;
    }
    size_t len = t.len < VALUE_MAX ? t.len : VALUE_MAX;
    while (len && !strchr(ENDS, t.buf[len - 1]))
        len--;
    return text_fmt("%.*s", (int)len, t.buf);
}

static void put(json_t *labels, const char *of, const char *what, const char *text)
{
    auto_free char *name = text_fmt(DOMAIN "%s.%s", of, what);
    auto_free char *value = value_of(text);
    json_put_text(labels, name, value);
}

static void put_number(json_t *labels, const char *of, const char *what, int64_t n)
{
    auto_free char *text = text_fmt("%" PRId64, n);
    if (n >= 0)
        put(labels, of, what, text);
}

/* "550.54.15" as the parts that are named. */
static void put_version(json_t *labels, const char *of, const char *version,
                        const char *const *parts)
{
    for (; version[0] && *parts; parts++) {
        size_t len = strcspn(version, ".");
        auto_free char *part = text_fmt("%.*s", (int)len, version);
        put(labels, of, *parts, part);
        version += len + (version[len] == '.');
    }
}

/* The shorter names are old ones, which gpu-feature-discovery still writes. */
static void put_versions(json_t *labels, const char *driver_value, const char *cuda_value)
{
    static const char *const parts[] = { "major", "minor", "revision", NULL },
                             *const old_parts[] = { "major", "minor", "rev", NULL };
    char driver[32] = "", cuda[16] = "";
    json_item_text(driver_value, driver, sizeof driver); /* "": not told */
    json_item_text(cuda_value, cuda, sizeof cuda);
    put_version(labels, "cuda.driver-version", driver, parts);
    put_version(labels, "cuda.driver", driver, old_parts);
    put_version(labels, "cuda.runtime-version", cuda, parts);
    put_version(labels, "cuda.runtime", cuda, parts);
    if (driver[0])
        put(labels, "cuda.driver-version", "full", driver);
    if (cuda[0])
        put(labels, "cuda.runtime-version", "full", cuda);
}

static const char *family(int64_t major, int64_t minor)
{
    static const char *const names[] = {
        [5] = "maxwell",    [6] = "pascal",     [8] = "ampere",     [9] = "hopper",
        [10] = "blackwell", [11] = "blackwell", [12] = "blackwell", [13] = "rubin"
    };
    if (major == 7)
        return minor < 5 ? "volta" : "turing";
    if (major == 8 && minor >= 9)
        return "ada-lovelace";
    bool known = major < (int64_t)(sizeof names / sizeof *names) && names[major];
    return known ? names[major] : "undefined";
}

/* The most frequent of the models that are offered as whole cards; of all, if none is. */
static const struct kind *main_model(const struct kinds *models)
{
    const struct kind *best = NULL;
    for (size_t i = 0; i < models->count; i++) {
        const struct kind *k = &models->list[i];
        if (!best || (k->whole && !best->whole) ||
            (!k->whole == !best->whole && k->count > best->count))
            best = k;
    }
    return best;
}

static void put_kind(json_t *labels, const char *of, const char *product, size_t count,
                     bool offered)
{
    put(labels, of, "product", product);
    put_number(labels, of, "count", (int64_t)count);
    put_number(labels, of, "replicas", offered);
    put(labels, of, "sharing-strategy", "none");
}

static void put_model(json_t *labels, const struct kind *k, size_t count)
{
    put_kind(labels, "gpu", k->name, count, k->whole);
    if (k->mem_bytes)
        put_number(labels, "gpu", "memory", k->mem_bytes / MIB);
    if (!k->major)
        return;
    put(labels, "gpu", "family", family(k->major, k->minor));
    put_number(labels, "gpu", "compute.major", k->major);
    put_number(labels, "gpu", "compute.minor", k->minor);
}

static void put_profile(json_t *labels, const char *of, const struct kind *k)
{
    auto_free char *product = text_fmt("%s-MIG-%s", k->model, k->name);
    for (char *c = product; *c; c++)
        *c = (char)(*c == '+' ? '.' : *c);
    put_kind(labels, of, product, k->count, true);
    put_number(labels, of, "slices.ci", k->ci_slices);
    for (size_t i = 0; i < ATTRIBUTES; i++)
        put_number(labels, of, attributes[i].label, k->numbers[i]);
}

json_t *feature_labels_of(const char *inventory, enum mig_strategy strategy,
                          const struct device *only, const char *machine)
{
    static const char *const strategies[] = { NULL, "single", "mixed" };
    static const char *const names[] = { "driver_version", "cuda_version", "cards" };
    const char *v[3];
    AUTO(found) struct found f = { .capable = false };
    json_t *labels = json_object();
    auto_free char *text = text_dup(inventory);
    json_item_members(text, names, v, 3);
    struct json_items gpus = json_items_in_value(v[2]);
    for (char *gpu; (gpu = json_items_next(&gpus));)
        read_gpu(&f, gpu);
    const struct kind *model = main_model(&f.models);
    if (!model)
        return labels;
    put_versions(labels, v[0], v[1]);
    put(labels, "mig", "capable", f.capable ? "true" : "false");
    put(labels, "mps", "capable", "false");
    if (machine[0])
        put(labels, "gpu", "machine", machine);
    if (strategies[strategy])
        put(labels, "mig", "strategy", strategies[strategy]);
    put_model(labels, model, only && !only->slice ? model->whole : model->count);
    for (size_t i = 0; i < f.profiles.count; i++) {
        const struct kind *k = &f.profiles.list[i];
        auto_free char *name = text_fmt("mig-%s", k->name);
        for (char *c = name; *c; c++)
            *c = (char)(*c == '+' ? '.' : *c);
        if (strategy == STRATEGY_MIXED)
            put_profile(labels, name, k);
        else if (only && only->slice && strcmp(only->kind, k->name) == 0)
            put_profile(labels, "gpu", k);
    }
    return labels;
}

void feature_labels_replicate(json_t *labels, const struct time_slicing *t)
{
    for (size_t i = 0; i < t->count; i++) {
        const char *resource = t->list[i].resource, *of = resource + strlen(DOMAIN);
        auto_free char *replicas = text_fmt("%s.replicas", resource);
        auto_free char *product = text_fmt("%s.product", resource);
        if (!text_same(json_string_value(json_object_get(labels, replicas)), "1"))
            continue; /* not offered, or named twice */
        put_number(labels, of, "replicas", replicas_of(t, resource));
        put(labels, of, "sharing-strategy", "time-slicing");
        auto_free char *shared = text_fmt("%.*s-SHARED", (int)(VALUE_MAX - strlen("-SHARED")),
                                          json_string_value(json_object_get(labels, product)));
        if (!t->rename)
            put(labels, of, "product", shared);
    }
}

/* ---- the node ---- */

/* Does Node Feature Discovery write it? There can be several of them, with a name in front. */
static bool others_write(json_t *notes, const char *name)
{
    const char *key;
    json_t *list;
    json_object_foreach(notes, key, list)
    {
        const char *at = strstr(key, OTHERS), *names = json_string_value(list);
        size_t len = strlen(name);
        for (const char *p = at && !at[strlen(OTHERS)] ? names : NULL; p && *p;) {
            size_t n = strcspn(p, ",");
            if (n == len && strncmp(p, name, n) == 0)
                return true;
            p += n + (p[n] == ',');
        }
    }
    return false;
}

/* "gpu.count=8,gpu.family=hopper" as an object with whole names. */
static json_t *read_written(const char *text)
{
    json_t *all = json_object();
    while (text && *text) {
        size_t len = strcspn(text, ","), name = strcspn(text, "=,");
        auto_free char *key = text_fmt(DOMAIN "%.*s", (int)name, text);
        auto_free char *value =
            text_fmt("%.*s", (int)(len > name ? len - name - 1 : 0), text + name + (len > name));
        json_put_text(all, key, value);
        text += len + (text[len] == ',');
    }
    return all;
}

json_t *feature_labels_patch(const json_t *node, json_t *labels)
{
    json_t *notes = apiserver_value(node, "metadata.annotations"),
           *there = apiserver_value(node, "metadata.labels"), *value;
    const char *before = json_string_value(json_object_get(notes, WRITTEN)), *name;
    bool others = others_write(notes, DOMAIN "gpu.count");
    auto_json json_t *written = read_written(before), *change = json_object();
    AUTO(text) struct text now = TEXT_INIT;
    json_object_foreach(written, name, value)
    {
        bool ours = json_equal(json_object_get(there, name), value) && !others_write(notes, name);
        if (ours && (others || !json_object_get(labels, name)))
            json_put(change, name, json_null());
    }
    json_object_foreach(labels, name, value)
    {
        const json_t *is = json_object_get(there, name);
        if (others || others_write(notes, name) ||
            (is && !json_equal(is, json_object_get(written, name))))
            continue;
        if (!json_equal(is, value))
            json_put(change, name, json_incref(value));
        text_addf(&now, "%s%s=%s", now.len ? "," : "", name + strlen(DOMAIN),
                  json_string_value(value));
    }
    if (!json_object_size(change) && strcmp(now.buf, before ? before : "") == 0)
        return NULL;
    return json_pack("{s:{s:s,s:O,s:{s:o}}}", "metadata", "resourceVersion",
                     apiserver_text(node, "metadata.resourceVersion"), "labels", change,
                     "annotations", WRITTEN, now.len ? json_string(now.buf) : json_null());
}
