#include "core/replay/request_options.h"

#include <errno.h>
#include <inttypes.h>
#include <stddef.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/macros.h"

static const struct {
    const char *word;
    size_t offset; /* of a bool */
} flags[] = {
    { "dedicated", offsetof(struct request, dedicated) },
    { "exact", offsetof(struct request, exact) },
    { "or-7g", offsetof(struct request, or_7g) },
    { "spread", offsetof(struct request, spread) },
    { "try-shim", offsetof(struct request, try_shim) },
};

void request_options_add_text(struct text *t, const struct request *r)
{
    AUTO(text) struct text words = TEXT_INIT;
    if (r->mem_min_bytes)
        text_addf(&words, " gpu-mem=%" PRIu64, r->mem_min_bytes);
    if (r->together || (r->kind == REQUEST_BY_SIZE && r->count > 1))
        text_addf(&words, " tasks=%u", request_tasks(r));
    for (size_t i = 0; i < ARRAY_LEN(flags); i++)
        if (*(const bool *)((const char *)r + flags[i].offset))
            text_addf(&words, " %s", flags[i].word);
    if (r->gpu[0])
        text_addf(&words, " card=%s", r->gpu);
    text_add(t, words.buf + (words.len > 0));
}

static bool parse_tasks(const char *word, struct request *r)
{
    uint32_t n = 0;
    if (text_parse_u32(word, 1, REQUEST_TASKS_MAX, "", &n, NULL) < 0)
        return false;
    if (r->kind == REQUEST_SLICES && n == 1)
        r->together = true;
    else if (r->kind == REQUEST_SLICES || r->kind == REQUEST_BY_SIZE)
        r->count = n;
    return n == request_tasks(r);
}

static bool parse_word(const char *word, struct request *r)
{
    for (size_t i = 0; i < ARRAY_LEN(flags); i++)
        if (text_same(word, flags[i].word))
            return *(bool *)((char *)r + flags[i].offset) = true;
    if (text_starts(word, "gpu-mem="))
        return text_parse_size(word + strlen("gpu-mem="), "", &r->mem_min_bytes, NULL) == 0;
    return text_starts(word, "tasks=") && parse_tasks(word + strlen("tasks="), r);
}

int request_options_parse(const char *text, struct request *r, struct err *e)
{
    auto_free char *words = text_dup(text);
    struct request with = *r;
    char *save = NULL, *card = strstr(words, "card=");
    if (card && strlen(card) < strlen("card=") + sizeof with.gpu) {
        text_fit(with.gpu, sizeof with.gpu, card + strlen("card="));
        *card = '\0';
    }
    for (char *w = strtok_r(words, " ", &save); w; w = strtok_r(NULL, " ", &save))
        if (!parse_word(w, &with))
            return err_set(e, -EINVAL,
                           "gpu_options: '%.40s' is not valid; divvy-history(1) lists the words",
                           w);
    *r = with;
    return 0;
}
