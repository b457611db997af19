#include "doctor/smi_command_parse.h"

#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/macros.h"

enum takes { NOTHING = 0, VALUE, OPTIONAL_VALUE };

/* An option without a field in struct smi is recognized and ignored. */
static const struct smi_option {
    const char *brief, *full;
    enum takes takes;
    size_t place; /* field offset; 0: none (`mig` is at offset 0) */
} main_options[] = {
    { "-i", "--id", VALUE, offsetof(struct smi, gpus) },
    { "-mig", "--multi-instance-gpu", VALUE, offsetof(struct smi, mode) },
    { "-c", "--compute-mode", VALUE, offsetof(struct smi, compute) },
}, mig_options[] = {
    { "-i", "--id", VALUE, offsetof(struct smi, gpus) },
    { "-gi", "--gpu-instance-id", VALUE, offsetof(struct smi, gi) },
    { "-ci", "--compute-instance-id", VALUE, 0 },
    { "-cgi", "--create-gpu-instance", VALUE, offsetof(struct smi, cgi) },
    { "-cci", "--create-compute-instance", OPTIONAL_VALUE, offsetof(struct smi, cci) },
    { "-dgi", "--destroy-gpu-instance", NOTHING, offsetof(struct smi, dgi) },
    { "-dci", "--destroy-compute-instance", NOTHING, offsetof(struct smi, dci) },
    { "-C", "--default-compute-instance", NOTHING, offsetof(struct smi, with_compute) },
    { "-lcip", "--list-compute-instance-profiles", NOTHING, offsetof(struct smi, lists_compute) },
    { "-lcipp", "--list-compute-instance-possible-placements", NOTHING, 0 },
    { "-lgip", "--list-gpu-instance-profiles", NOTHING, 0 },
    { "-lgipp", "--list-gpu-instance-possible-placements", NOTHING, 0 },
    { "-lgi", "--list-gpu-instances", NOTHING, 0 },
    { "-lci", "--list-compute-instances", NOTHING, 0 },
    { "-h", "--help", NOTHING, 0 },
    { "-v", "--version", NOTHING, 0 },
};

static const struct smi_option *find(const struct smi_option *list, size_t n, const char *word)
{
    size_t len = strcspn(word, "=");
    for (size_t i = 0; i < n; i++)
        if ((strlen(list[i].brief) == len && strncmp(list[i].brief, word, len) == 0) ||
            (strlen(list[i].full) == len && strncmp(list[i].full, word, len) == 0))
            return &list[i];
    return NULL;
}

/* Options that appear in guides but do not exist. nvidia-smi has too many real ones to list. */
static bool is_known_mistake(const char *word)
{
    static const char *const invented[] = { "--mig-mode",   "-mig-mode",    "--mig",
                                            "--enable-mig", "--mig-enable", "--lgip",
                                            "--create-mig" };
    size_t len = strcspn(word, "=");
    for (size_t i = 0; i < ARRAY_LEN(invented); i++)
        if (strlen(invented[i]) == len && strncmp(invented[i], word, len) == 0)
            return true;
    return false;
}

static void put(struct smi *s, const struct smi_option *o, const char *value)
{
    char *place = (char *)s + o->place;
    if (o->place && o->takes == VALUE)
        *(const char **)(void *)place = value;
    else if (o->place)
        *(bool *)(void *)place = true;
}

void smi_read(char *const *words, struct smi *ret)
{
    *ret = (struct smi){ .mig = words[0] && strcmp(words[0], "mig") == 0 };
    const struct smi_option *list = ret->mig ? mig_options : main_options;
    size_t n = ret->mig ? ARRAY_LEN(mig_options) : ARRAY_LEN(main_options);
    for (words += ret->mig; *words; words++) {
        const struct smi_option *o = find(list, n, *words);
        const char *equals = strchr(*words, '=');
        bool unknown = !o && (*words)[0] == '-' && (ret->mig || is_known_mistake(*words));
        if (unknown && !ret->unknown)
            ret->unknown = *words;
        if (!o)
            continue;
        const char *value = equals ? equals + 1 : NULL;
        if (!value && o->takes != NOTHING && words[1] && words[1][0] != '-')
            value = *++words;
        if (value || o->takes != VALUE)
            put(ret, o, value);
    }
}

/* Matches an index, UUID or bus ID: "0", "GPU-…", "00000000:07:00.0", "07:00.0". */
static bool identifies_gpu(const char *word, size_t len, const struct gpu *c)
{
    auto_free char *one = text_fmt("%.*s", (int)len, word);
    auto_free char *index = text_fmt("%u", c->index);
    size_t more = strlen(c->bus_id) > len ? strlen(c->bus_id) - len : 0;
    return strcmp(one, index) == 0 || strcmp(one, c->uuid) == 0 ||
           (strchr(one, ':') && strcasecmp(c->bus_id + more, one) == 0);
}

static bool is_selected(const struct smi *s, const struct gpu *c)
{
    for (const char *at = s->gpus; *at;) {
        size_t len = strcspn(at, ",");
        if (identifies_gpu(at, len, c))
            return true;
        at += len + (at[len] == ',');
    }
    return false;
}

size_t smi_gpus(const struct facts *f, const struct smi *s, size_t *ret, size_t max)
{
    size_t n = 0;
    bool any_on = false;
    for (size_t i = 0; i < f->inv.gpu_count; i++)
        any_on = any_on || f->inv.gpus[i].gpu.mig_now;
    for (size_t i = 0; i < f->inv.gpu_count && n < max; i++) {
        const struct gpu *c = &f->inv.gpus[i].gpu;
        bool meant = s->gpus   ? is_selected(s, c)
                     : !s->mig ? true
                     : any_on  ? c->mig_now
                               : c->mig_capable;
        if (meant)
            ret[n++] = i;
    }
    return n;
}
