#include "base/environment.h"

#include <stdlib.h>
#include <string.h>

#include "base/strv.h"
#include "base/text.h"

static const char *find(char *const *env, const char *name, size_t len)
{
    for (size_t i = 0; env && env[i]; i++)
        if (strncmp(env[i], name, len) == 0 && env[i][len] == '=')
            return env[i] + len + 1;
    return NULL;
}

const char *environment_find(char *const *env, const char *name)
{
    return find(env, name, strlen(name));
}

bool environment_has(char *const *env, const char *assignment)
{
    return find(env, assignment, strcspn(assignment, "=")) != NULL;
}

void environment_add(char ***env, const char *name, const char *value)
{
    strv_add_take(env, text_fmt("%s=%s", name, value ? value : ""));
}

void environment_remove_prefix(char **env, const char *prefix)
{
    size_t kept = 0;
    if (!env)
        return;
    for (size_t i = 0; env[i]; i++)
        if (text_starts(env[i], prefix))
            free(env[i]);
        else
            env[kept++] = env[i];
    env[kept] = NULL;
}
