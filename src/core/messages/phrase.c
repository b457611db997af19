#include "core/messages/phrase.h"

#include <string.h>

#include "core/messages/texts.h"

const char *texts_find(enum text_table table, size_t index, enum wording w)
{
    const char *released = released_texts[table][index], *standard = standard_texts[table][index];
    if (released && (w == WORDING_RELEASED || !standard))
        return released;
    return standard ? standard : "";
}

const char *phrase_text(enum phrase p, enum wording w)
{
    return texts_find(TEXTS_PHRASE, p, w);
}

void phrase_add(struct text *t, enum phrase p, enum wording w, const struct template_value *values)
{
    template_expand(t, phrase_text(p, w), values, (struct now){ .wall_us = 0 }, NULL);
}

char *phrase_driver_error(const char *error, enum wording w)
{
    enum wording other = w == WORDING_RELEASED ? WORDING_STANDARD : WORDING_RELEASED;
    for (enum phrase p = PHRASE_NO_DRIVER; error && p <= PHRASE_NO_GPU_COUNT; p++)
        if (text_starts(error, phrase_text(p, other)))
            return text_fmt("%s%s", phrase_text(p, w), error + strlen(phrase_text(p, other)));
    return text_dup(error);
}
