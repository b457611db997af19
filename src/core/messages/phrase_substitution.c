#include "core/messages/phrase_substitution.h"

#include <string.h>

struct phrase {
    const char *released, *standard;
};

/* Each phrase must be long enough that it does not occur in a name or a path. */
static const struct phrase phrases[] = {
    /* core/gpu/gpu_model.c */
    { " cannot be cut (no MIG)", " does not support MIG" },
    { "A card that does not answer", "An unresponsive GPU" },
    /* daemon/sharing, daemon/attempts/idle_timeout.c */
    { "'s memory and was promised ", "'s memory with a limit of " },
    { "; it is ended in ", "; it will be killed in " },
    /* daemon/unmanaged */
    { "will be ended in ", "will be killed in " },
    { "; its owner was told on ", "; its owner was notified on " },
    /* base/secure_path.c */
    { "; this mends it: ", "; to fix it: " },
    /* host/apply/gpu_lock.c */
    { "put the card into pool off there", "move the GPU to pool off there" },
    { "cannot lock a card in ", "cannot lock a GPU in " },
    { "may change the cards of this machine", "may change the GPUs of this machine" },
    /* host/driver, cmd/divvy/layout */
    { "try Divvy with simulated cards", "try Divvy with simulated GPUs" },
    { "does not count its cards: ", "does not report the number of GPUs: " },
    { " and holds every card; ", " and has every GPU open; " },
    { " may have the card open", " may have the GPU open" },
    { " has the card open", " has the GPU open" },
    { "no board that is known here has", "no known GPU model has" },
    { "no board of that name or id is known", "no known GPU model has that name or ID" },
    /* cmd/divvy/verify */
    { "all cards are in use", "all GPUs are in use" },
    { "others wait for a card", "other jobs are waiting for a GPU" },
    { ": its card is ", ": its GPU is " },
    { ": no reason was told", ": no reason was reported" },
};

/* Returns the phrase that `s` begins with, or NULL. */
static const struct phrase *phrase_at(const char *s)
{
    for (size_t i = 0; i < sizeof phrases / sizeof *phrases; i++)
        if (*s == *phrases[i].released && text_starts(s, phrases[i].released))
            return &phrases[i];
    return NULL;
}

void reword_add(struct text *t, const char *message, enum wording w)
{
    for (const char *at = message; w == WORDING_STANDARD && *at;) {
        const struct phrase *p = phrase_at(at);
        if (!p) {
            at++;
            continue;
        }
        text_addn(t, message, (size_t)(at - message));
        text_add(t, p->standard);
        at += strlen(p->released);
        message = at;
    }
    text_add(t, message);
}

char *reword(const char *message)
{
    struct text t = TEXT_INIT;
    reword_add(&t, message, WORDING_STANDARD);
    return text_take(&t);
}
