#include "host/shimdir/apptainer_binds.h"

#include <string.h>

#include "base/cleanup.h"
#include "base/environment.h"
#include "base/macros.h"
#include "base/text.h"
#include "core/sharing/shim_abi.h"

static const struct bind_list {
    const char *names[2];
    const char *separator, *entry;
} lists[] = {
    { { "APPTAINER_BIND", "SINGULARITY_BIND" }, ",", SHIM_MOUNT },
    /* Without the final slash, Apptainer warns that the destination is bound twice. */
    { { "APPTAINER_MOUNT", "SINGULARITY_MOUNT" },
      "\n",
      "type=bind,src=" SHIM_MOUNT ",dst=" SHIM_MOUNT "/" },
};

/* The entries of `value` other than the shim's. */
static char *other_entries(const struct bind_list *l, const char *value)
{
    AUTO(text) struct text kept = TEXT_INIT;
    for (const char *p = value; *p; p += *p != '\0') {
        size_t len = strcspn(p, l->separator);
        if (len && (len != strlen(l->entry) || !text_starts(p, l->entry)))
            text_addf(&kept, "%s%.*s", kept.len ? l->separator : "", (int)len, p);
        p += len;
    }
    return text_dup(kept.len ? kept.buf : "");
}

/* An empty value removes the variable. */
static void replace(char ***env, const char *name, const char *value)
{
    auto_free char *assignment = text_fmt("%s=", name);
    environment_remove_prefix(*env, assignment);
    if (value[0])
        environment_add(env, name, value);
}

static void extend(const struct bind_list *l, char ***env, const char *name)
{
    const char *value = environment_find(*env, name);
    auto_free char *others = other_entries(l, value ? value : "");
    auto_free char *all = text_fmt("%s%s%s", others, others[0] ? l->separator : "", l->entry);
    replace(env, name, all);
}

/* Apptainer's name would hide Singularity's, which the script may yet set, so it is never added. */
void apptainer_binds_add(char ***env)
{
    for (const struct bind_list *l = lists; l < lists + ARRAY_LEN(lists); l++) {
        bool has_own = environment_find(*env, l->names[0]);
        if (has_own)
            extend(l, env, l->names[0]);
        if (!has_own || environment_find(*env, l->names[1]))
            extend(l, env, l->names[1]);
    }
}

void apptainer_binds_remove(char ***env)
{
    for (const struct bind_list *l = lists; l < lists + ARRAY_LEN(lists); l++)
        for (size_t i = 0; i < 2; i++) {
            const char *value = environment_find(*env, l->names[i]);
            auto_free char *others =
                value && strstr(value, l->entry) ? other_entries(l, value) : NULL;
            if (others)
                replace(env, l->names[i], others);
        }
}
