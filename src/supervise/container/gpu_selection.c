#include "supervise/container/gpu_selection.h"

#include <ctype.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/strv.h"

/* --gpus takes CSV, in which only a quoted field can contain commas. `value` follows `key`. */
static int field_length(const char *value, const char *key, const char *csv)
{
    const char *field = value - strlen(key);
    bool quoted = field > csv && field[-1] == '"';
    return (int)strcspn(value, quoted ? "\"" : ",");
}

static const char *after(const char *text, const char *key)
{
    const char *found = strstr(text, key);
    return found ? found + strlen(key) : NULL;
}

static bool read_variable(const char *word, const char *name, const char **ret)
{
    if (!text_starts(word, name) || strcspn(word, "=") != strlen(name))
        return false;
    *ret = strchr(word, '=') ? after(word, "=") : getenv(name);
    return true;
}

static void read_gpus(struct gpu_selection *s, const char *value)
{
    const char *list = after(value, "device="), *count = after(value, "count=");
    if (!list)
        list = "all";
    /* Scripts often lose the quotes around a list that is the only field. */
    int len = strchr(list, '=') ? field_length(list, "device=", value) : (int)strcspn(list, "\"");
    text_addf(&s->devices, ",%.*s", len, list);
    s->count = strtoul(count ? count : value, NULL, 10);
    s->capabilities = value;
}

static bool read_device(struct gpu_selection *s, const char *value)
{
    const char *cdi = after(value, "/gpu=");
    if (!cdi)
        return text_starts(value, "/dev/nvidia");
    text_addf(&s->devices, ",%s", cdi);
    return true;
}

bool gpu_selection_read(struct gpu_selection *s, const char *name, const char *value)
{
    if (text_same(name, "--gpus")) {
        read_gpus(s, value);
        return true;
    }
    if (text_same(name, "--device"))
        return read_device(s, value);
    if (text_same(name, "-e") || text_same(name, "--env"))
        return read_variable(value, "NVIDIA_VISIBLE_DEVICES", &s->nvidia) ||
               read_variable(value, "CUDA_VISIBLE_DEVICES", &s->cuda);
    if (text_same(name, "--runtime"))
        return text_same(value, "nvidia") || text_same(value, "runc");
    return false;
}

char *gpu_selection_capabilities(const struct gpu_selection *s)
{
    const char *list = s->capabilities ? after(s->capabilities, "capabilities=") : NULL;
    return list ? text_fmt("--env=NVIDIA_DRIVER_CAPABILITIES=%.*s",
                           field_length(list, "capabilities=", s->capabilities), list)
                : NULL;
}

static char **split(const char *list)
{
    auto_free char *copy = text_dup(list);
    char **words = strv_copy(NULL), *rest = copy;
    for (const char *word; (word = strtok_r(rest, ", ", &rest));)
        strv_add(&words, word);
    return words;
}

static bool names_gpu(const char *name, size_t index, const char *uuid)
{
    if (text_is_digits(name))
        return strtoul(name, NULL, 10) == index;
    return text_starts(uuid, name);
}

/* Finds a GPU by index or by the start of its UUID. Returns the end of `gpus` if there is none. */
static size_t find(char *const *gpus, const char *name)
{
    size_t i = 0;
    while (gpus[i] && !names_gpu(name, i, gpus[i]))
        i++;
    return i;
}

static bool selects_all(const char *list)
{
    return !list || text_same(list, "all");
}

static bool selects_none(const char *list)
{
    return text_same(list, "none") || text_same(list, "void") || text_same(list, "-1");
}

/* Returns the UUIDs for `names`, or NULL if one of them is not among `gpus`. */
static char **choose(char *const *gpus, char *const *names)
{
    char **chosen = strv_copy(NULL);
    for (; *names; names++) {
        const char *uuid = gpus[find(gpus, *names)];
        if (!uuid) {
            strv_free(chosen);
            return NULL;
        }
        if (!chosen[find(chosen, uuid)]) /* CUDA rejects duplicates */
            strv_add(&chosen, uuid);
    }
    return chosen;
}

static void narrow(char ***gpus, const char *list, char ***notes)
{
    if (selects_all(list))
        return;
    char **names = split(selects_none(list) ? "" : list);
    char **chosen = choose(*gpus, names);
    strv_free(names);
    if (chosen) {
        strv_free(*gpus);
        *gpus = chosen;
    } else if (**gpus) {
        strv_add_take(notes,
                      text_fmt("the container gets this job's GPUs instead of GPU %s", list));
    }
}

/* Returns `name` itself if it is none of the indexes. */
static const char *uuid_of_index(const char *name, char *const *indexes, char *const *own)
{
    for (size_t i = 0; own[i] && indexes[i]; i++)
        if (text_same(indexes[i], name))
            return own[i];
    return name;
}

/* Without a device filter, `bound` can hold the host's indexes, which differ in the container. */
static char *to_uuids(const char *list, const char *bound, char *const *own)
{
    struct text t = TEXT_INIT;
    char **names = split(list), **indexes = split(bound);
    text_add(&t, "");
    for (char **name = names; *name; name++)
        text_addf(&t, "%s%s", t.len ? "," : "", uuid_of_index(*name, indexes, own));
    strv_free(names);
    strv_free(indexes);
    return text_take(&t);
}

char *gpu_selection_resolve(struct gpu_selection *s, const char *uuids, const char *bound)
{
    AUTO(text) struct text t = TEXT_INIT;
    char **own = split(uuids), **gpus = split(uuids);
    const char *list = s->devices.len > 1 ? s->devices.buf + 1 : s->nvidia;
    while (list && text_starts(list, "all,"))
        list += strlen("all,");
    if (!*own && s->devices.len)
        strv_add(&s->notes,
                 "the container gets no GPU, because the job has none; submit it with --gpus 1");
    const char *current = getenv("CUDA_VISIBLE_DEVICES"); /* a step or a script may narrow it */
    bool indexed = bound && isdigit((unsigned char)bound[0]);
    auto_free char *named = current && indexed ? to_uuids(current, bound, own) : text_dup(current);
    if (!s->cuda && selects_all(list))
        list = current;
    narrow(&gpus, text_same(list, current) ? named : list, &s->notes);
    narrow(&gpus, text_same(s->cuda, current) ? named : s->cuda, &s->notes);
    size_t most = s->count ? s->count : SIZE_MAX;
    for (size_t i = 0; gpus[i] && i < most; i++) {
        auto_free char *index = text_fmt("%zu", find(own, gpus[i]));
        text_addf(&t, "%s%s", i ? "," : "", indexed ? index : gpus[i]);
    }
    strv_free(own);
    strv_free(gpus);
    if (text_same(t.buf, uuids))
        return text_dup(bound);
    return text_dup(t.len ? t.buf : "");
}
