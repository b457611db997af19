/* nvidia-smi mig -cgi LIST: names, numbers, room and order. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "doctor/command_check.h"
#include "doctor/mig_fit.h"
#include "doctor/smi_parse.h"
#include "core/gpu/gpu_address.h"

#define GPUS_MAX 64u

struct past {
    bool mode, cut, cleared;
};

/* One -cgi, held against the first card that it is about. */
struct reconfig {
    struct smi smi;
    const struct gpu *gpu; /* NULL: no card here tells how it can be cut */
    struct mig_fit_request wants[MIG_FIT_MAX];
    char words[MIG_FIT_MAX][PROFILE_NAME_SIZE];
    size_t count;
    bool numbers;     /* all are numbers */
    size_t unknown;   /* so many are not profiles of the card */
    struct past past; /* what the commands before this one do to the cards */
};

static bool is_number(const char *word)
{
    return word[0] && !word[strspn(word, "0123456789")];
}

static void add_want(struct reconfig *c, const char *item, size_t len)
{
    struct mig_fit_request *w = &c->wants[c->count];
    char *word = c->words[c->count++];
    const char *colon = memchr(item, ':', len);
    size_t name = colon ? (size_t)(colon - item) : len;
    (void)snprintf(word, PROFILE_NAME_SIZE, "%.*s", (int)name, item); /* a longer one is none */
    *w = (struct mig_fit_request){ .start = colon ? (uint32_t)strtoul(colon + 1, NULL, 10)
                                                  : MIG_FIT_ANYWHERE };
    bool number = is_number(word);
    c->numbers = c->numbers && number;
    if (!c->gpu)
        return;
    const struct gpu_model *b = &c->gpu->gpu_model;
    w->profile = number ? gpu_model_profile_by_id(b, (uint32_t)strtoul(word, NULL, 10))
                        : gpu_model_profile_by_name(b, word);
    c->unknown += !w->profile;
}

static struct past past_of(const struct command_context *p)
{
    struct past past = { .mode = false };
    for (size_t i = 0; i < p->at; i++) {
        char *const *words = command_args_after(&p->all->list[i], "nvidia-smi");
        struct smi s;
        if (!words)
            continue;
        smi_read(words, &s);
        past.mode = past.mode || s.mode;
        past.cut = past.cut || s.cgi;
        past.cleared = past.cleared || s.dgi || s.mode;
    }
    return past;
}

/* False: this command cuts nothing, or says what only a shell knows. */
static bool cut_here(const struct facts *f, const struct command_context *p, struct reconfig *ret)
{
    size_t gpus[GPUS_MAX];
    char *const *words = command_args_after(command_context_current(p), "nvidia-smi");
    *ret = (struct reconfig){ .numbers = true };
    if (!words)
        return false;
    smi_read(words, &ret->smi);
    if (!ret->smi.cgi || !shell_word_is_literal(ret->smi.cgi))
        return false;
    ret->past = past_of(p); /* not sooner: every line of a long log is a command */
    if (smi_gpus(f, &ret->smi, gpus, GPUS_MAX)) {
        const struct gpu *c = &f->inv.gpus[gpus[0]].gpu;
        ret->gpu = c->gpu_model.profile_count ? c : NULL;
    }
    for (const char *at = ret->smi.cgi; *at && ret->count < MIG_FIT_MAX;) {
        size_t len = strcspn(at, ",");
        add_want(ret, at, len);
        at += len + (at[len] == ',');
    }
    return ret->count > 0;
}

static bool is_off(const struct reconfig *c)
{
    return c->gpu && !c->gpu->mig_now && !c->past.mode;
}

static void next_cut(struct finding *x, const struct reconfig *c, const char *list)
{
    if (is_off(c))
        finding_next(x, "sudo nvidia-smi -i %u -mig 1", c->gpu->index);
    finding_next(x, "sudo nvidia-smi mig -i %s -cgi %s -C", c->smi.gpus ? c->smi.gpus : "0", list);
}

/* The usual one with so many compute slices: no extras, and the least memory. */
static const struct profile *plain_profile(const struct gpu_model *b, uint32_t slices)
{
    const struct profile *best = NULL;
    for (uint32_t i = 0; i < b->profile_count; i++) {
        const struct profile *p = &b->profiles[i];
        if (p->slices == slices && !strpbrk(p->name, "+-") && (!best || p->units < best->units))
            best = p;
    }
    return best;
}

/* "3g.40gb,2g.20gb": what was meant, large ones first; "" when that is not sure. */
static void add_meant(const struct reconfig *c, struct text *t)
{
    const struct profile *meant[MIG_FIT_MAX];
    for (size_t i = 0; i < c->count; i++) {
        uint32_t slices = (uint32_t)strtoul(c->words[i], NULL, 10); /* of "3" and of "3g.20gb" */
        const struct profile *p = c->numbers || !c->wants[i].profile
                                      ? plain_profile(&c->gpu->gpu_model, slices)
                                      : c->wants[i].profile;
        size_t at = i;
        if (!p)
            return;
        for (; at && meant[at - 1]->slices < p->slices; at--)
            meant[at] = meant[at - 1];
        meant[at] = p;
    }
    for (size_t i = 0; i < c->count; i++)
        text_addf(t, "%s%s", i ? "," : "", meant[i]->name);
}

/* No card has had these numbers; those of A100 are 0, 5, 9, 14, 15, 19 and 20. */
static bool never_ids(const struct reconfig *c)
{
    bool some = false;
    for (size_t i = 0; i < c->count; i++)
        some = some || strcmp(c->words[i], "1") == 0 || strcmp(c->words[i], "2") == 0 ||
               strcmp(c->words[i], "3") == 0 || strcmp(c->words[i], "4") == 0 ||
               strcmp(c->words[i], "7") == 0;
    return some;
}

static void slice_counts(const struct facts *f, const struct command_context *p,
                         struct findings *ret)
{
    struct reconfig c;
    AUTO(text) struct text meant = TEXT_INIT;
    if (!cut_here(f, p, &c) || !c.numbers || (c.gpu ? !c.unknown : !never_ids(&c)))
        return;
    struct finding *x =
        finding_add(ret, "the numbers behind -cgi are ids of profiles, not numbers of slices");
    if (c.gpu)
        add_meant(&c, &meant);
    if (meant.len) {
        finding_why(x, "Names can be used as well, and the largest has to come first:");
        next_cut(x, &c, meant.buf);
    } else {
        finding_why(x, "Each card has its own; this lists them:");
        finding_next(x, "nvidia-smi mig -lgip");
    }
}

static void other_gpu_model(const struct facts *f, const struct command_context *p,
                            struct findings *ret)
{
    struct reconfig c;
    AUTO(text) struct text meant = TEXT_INIT;
    if (!cut_here(f, p, &c) || c.numbers || !c.gpu || !c.unknown)
        return;
    size_t i = 0;
    while (c.wants[i].profile)
        i++;
    auto_free char *there = gpu_model_profiles_text(&c.gpu->gpu_model);
    struct finding *x = finding_add(ret, "there is no %s on this card", c.words[i]);
    finding_why(x, "The same slice has other names on cards with more or less memory. %s.", there);
    add_meant(&c, &meant);
    if (meant.len)
        next_cut(x, &c, meant.buf);
}

/* Is there something to say of room at all? */
static bool lacks_room(const struct facts *f, const struct command_context *p, struct reconfig *ret,
                       struct mig_fit_result *ret_answer)
{
    if (!cut_here(f, p, ret) || !ret->gpu || ret->unknown)
        return false;
    if (ret->past.cut)
        return false;
    mig_fit_check(ret->gpu, ret->wants, ret->count, ret->past.cleared || is_off(ret), ret_answer);
    ret_answer->fits_without_idle =
        ret_answer->fits_without_idle && !facts_is_in_queue_pool(f, ret->gpu);
    return ret_answer->known && !ret_answer->fits;
}

static void mode_is_off(const struct facts *f, const struct command_context *p,
                        struct findings *ret)
{
    struct reconfig c;
    struct mig_fit_result a;
    if (lacks_room(f, p, &c, &a) || !cut_here(f, p, &c) || c.unknown || !is_off(&c))
        return; /* what does not fit has its own finding, with the way there */
    struct finding *x =
        finding_add(ret, "MIG is off on gpu%u, so nothing can be made there", c.gpu->ordinal);
    finding_why(x, "nvidia-smi says 'No MIG-enabled devices found'.%s",
                c.smi.with_compute ? "" : " And without -C no program can use what is made.");
    next_cut(x, &c, c.smi.cgi);
}

static void small_first(const struct facts *f, const struct command_context *p,
                        struct findings *ret)
{
    struct reconfig c;
    struct mig_fit_result a;
    AUTO(text) struct text list = TEXT_INIT;
    if (!lacks_room(f, p, &c, &a) || !a.fits_elsewhere)
        return;
    for (size_t i = 0; i < c.count; i++)
        text_addf(&list, "%s%u:%u", i ? "," : "", c.wants[i].profile->id, a.starts[i]);
    struct finding *x = finding_add(ret, "this fails with 'Insufficient Resources', though all of "
                                         "it fits");
    finding_why(x, "The driver puts small slices where the large one has to be. Say where each "
                   "begins:");
    next_cut(x, &c, list.buf);
}

/* "3g.40gb@4 and 2g.20gb@0" */
static void add_idle(const struct gpu *c, const struct mig_fit_result *a, struct text *t)
{
    for (size_t i = 0; i < a->idle_count; i++)
        for (size_t k = 0; k < c->slice_count; k++) {
            if (c->slices[k].gi != a->idle[i] || (k && c->slices[k - 1].gi == a->idle[i]))
                continue;
            const struct profile *p =
                gpu_model_profile_by_id(&c->gpu_model, c->slices[k].profile_id);
            text_addf(t, "%s%s@%u", t->len ? " and " : "", p ? p->name : "the slice",
                      c->slices[k].start);
        }
}

static void add_holders(const struct gpu *c, struct finding *x)
{
    AUTO(text) struct text t = TEXT_INIT;
    for (size_t i = 0; i < c->process_count; i++) {
        const struct gpu_process *p = &c->processes[i];
        for (size_t k = 0; k < c->slice_count; k++) {
            if (c->slices[k].gi != p->gi || c->slices[k].ci != p->ci)
                continue;
            text_add(&t, t.len ? ", " : "");
            slice_add_profile(&t, c, &c->slices[k]);
            text_addf(&t, "@%u (pid %d %s)", c->slices[k].start, (int)p->pid, p->name);
        }
    }
    if (t.len)
        finding_why(x, "In use: %s.", t.buf);
}

static void no_room(const struct facts *f, const struct command_context *p, struct findings *ret)
{
    struct reconfig c;
    struct mig_fit_result a, alone;
    AUTO(text) struct text room = TEXT_INIT;
    AUTO(text) struct text ids = TEXT_INIT;
    AUTO(text) struct text idle = TEXT_INIT;
    if (!lacks_room(f, p, &c, &a) || a.fits_elsewhere)
        return;
    mig_fit_check(c.gpu, c.wants, c.count, true, &alone);
    struct finding *x =
        finding_add(ret, "this fails with 'Insufficient Resources' on gpu%u", c.gpu->ordinal);
    if (!alone.fits_elsewhere) {
        finding_why(x, "So much does not fit on one card, even an empty one.");
        finding_next(x, "nvidia-smi mig -lgip");
        return;
    }
    mig_fit_format_free(&room, c.gpu);
    add_holders(c.gpu, x);
    finding_why(x, "What fits beside the slices that are there: %s.", room.buf);
    for (size_t i = 0; i < a.idle_count; i++)
        text_addf(&ids, "%s%u", i ? "," : "", a.idle[i]);
    if (!a.fits_without_idle) {
        finding_next(x, "nvidia-smi mig -i %u -lgi", c.gpu->index);
        return;
    }
    add_idle(c.gpu, &a, &idle);
    finding_why(x, "Nobody uses %s; without %s there is room:", idle.buf,
                a.idle_count == 1 ? "it" : "them");
    finding_next(x, "sudo nvidia-smi mig -i %u -gi %s -dci", c.gpu->index, ids.buf);
    finding_next(x, "sudo nvidia-smi mig -i %u -gi %s -dgi", c.gpu->index, ids.buf);
    next_cut(x, &c, c.smi.cgi);
}

static void without_compute(const struct facts *f, const struct command_context *p,
                            struct findings *ret)
{
    struct reconfig c;
    if (!cut_here(f, p, &c) || c.unknown || is_off(&c) || c.smi.with_compute || c.smi.cci ||
        (!c.gpu && c.numbers && never_ids(&c)))
        return;
    for (size_t i = p->at + 1; i < p->all->count; i++) {
        char *const *words = command_args_after(&p->all->list[i], "nvidia-smi");
        struct smi later = { .mig = false };
        if (words)
            smi_read(words, &later);
        if (later.cci)
            return;
    }
    struct finding *x = finding_add(ret, "without -C no program can use these slices");
    finding_why(x, "A GPU instance needs a compute instance in it. -C makes both:");
    next_cut(x, &c, c.smi.cgi);
}

const struct command_rule mig_create_rules[] = {
    { "slice-counts", SEVERITY_TROUBLE, slice_counts },
    { "profile-of-other-card", SEVERITY_TROUBLE, other_gpu_model },
    { "mig-is-off", SEVERITY_TROUBLE, mode_is_off },
    { "small-slices-first", SEVERITY_TROUBLE, small_first },
    { "no-room", SEVERITY_TROUBLE, no_room },
    { "without-compute", SEVERITY_TROUBLE, without_compute },
    { NULL },
};
