#include "supervise/signals/leftovers.h"

#include <string.h>

#include "base/macros.h"
#include "base/proc.h"
#include "base/text.h"
#include "supervise/signals/signal_delivery.h"

#define NAMED_MAX 5

struct list {
    struct text text;
    unsigned count;
};

static bool is_runtime_helper(const char *name)
{
    static const char *const prefixes[] = { "podman", "catatonit",      "conmon",    "slirp4netns",
                                            "pasta",  "fuse-overlayfs", "squashfuse" };
    for (size_t i = 0; i < ARRAY_LEN(prefixes); i++)
        if (text_starts(name, prefixes[i]))
            return true;
    return false;
}

/* The list also goes to divvyd's log, so it has no command lines, which can contain secrets. */
static bool add_process(void *user, pid_t pid)
{
    struct list *l = user;
    struct proc_stat st;
    if (!proc_stat_of(pid, &st) || signal_target_is_exiting(pid) || is_runtime_helper(st.name))
        return false;
    text_make_printable(st.name);
    /* A job script runs from a descriptor, whose number becomes the name of its shell. */
    bool is_script = !st.name[strspn(st.name, "0123456789")];
    if (l->count < NAMED_MAX)
        text_addf(&l->text, "%s%s (PID %d)", l->count ? ", " : "", is_script ? "subshell" : st.name,
                  (int)pid);
    l->count++;
    return false;
}

char *leftovers_list(const struct tree *t)
{
    struct list l = { .text = TEXT_INIT };
    tree_signal_some(t, 0, add_process, &l);
    if (l.count > NAMED_MAX)
        text_addf(&l.text, " and %u more", l.count - NAMED_MAX);
    return l.count ? text_take(&l.text) : NULL;
}
