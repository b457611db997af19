/* When the endpoints' lists of models are kept for a reboot (host/servicedir/model_lists.h). */
#include "daemon/services/internal.h"

#include <fcntl.h>

#include "base/file.h"
#include "base/log.h"
#include "host/servicedir/model_lists.h"

/* vLLM's list has the time in it, so it keeps changing while there are requests. */
#define AWAKE_PAUSE_US CLOCK_MINUTE

static char *kept_path(const struct service *s)
{
    return model_lists_path(s->daemon->paths.state, s->spec.name, s->owner.caller.uid);
}

void service_keep_models(struct service *s, int dir, int64_t now_us)
{
    if (!s->spec.model[0] || (s->state.sleep == SLEEP_AWAKE && now_us < s->next_keep_models_us))
        return;
    struct err e = ERR_INIT;
    auto_free char *kept = kept_path(s);
    int r = model_lists_keep(dir, s->owner.caller.uid, kept, &e);
    if (r < 0)
        log_line(LOG_WARN, "service %s: %s", s->spec.name, e.text);
    if (r != 0)
        s->next_keep_models_us = now_us + AWAKE_PAUSE_US;
}

int service_restore_models(const struct service *s, int dir, struct err *e)
{
    auto_free char *kept = kept_path(s);
    return model_lists_restore(dir, s->owner.caller.uid, kept, e);
}

void service_forget_models(const struct service *s)
{
    struct err e = ERR_INIT;
    auto_free char *kept = kept_path(s);
    if (file_remove_tree(AT_FDCWD, kept, &e) < 0)
        log_line(LOG_WARN, "service %s: %s", s->spec.name, e.text);
}
