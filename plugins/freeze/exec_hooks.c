/*
 * The functions that start programs. They restore the library's variables, so that a script that sets
 * LD_PRELOAD or clears its environment stays frozen. They may run after vfork, so they use the stack.
 */
#include <alloca.h>
#include <errno.h>
#include <stdlib.h>

#include "freeze/direct_calls.h"
#include "freeze/hook.h"
#include "freeze/process.h"
#include "freeze/version_choice.h"

#define PRELOAD "LD_PRELOAD"
#define ADDED_VARIABLES_MAX 3

static const char *preload_of(char *const *env)
{
    const char *value = variable_in(env, PRELOAD);
    return value ? value : "";
}

static bool is_complete(char *const *env)
{
    if (frozen.in_git && !variable_in(env, FREEZE_IN_GIT_VARIABLE))
        return false;
    return variable_in(env, FREEZE_VARIABLE) && strstr(preload_of(env), FREEZE_LIBRARY);
}

static bool needs_restoring(char *const *env)
{
    return !is_complete(env) && frozen_is_active();
}

static size_t vector_bytes(char *const *env)
{
    size_t count = 0;
    while (env && env[count])
        count++;
    return (count + ADDED_VARIABLES_MAX + 1) * sizeof *env;
}

static size_t restored_bytes(char *const *env)
{
    return vector_bytes(env) + sizeof PRELOAD "=:" + strlen(preload_of(env)) +
           strlen(frozen.library) + sizeof FREEZE_VARIABLE "=" + strlen(frozen.table);
}

/* Returns the end of the text. The user's libraries stay first. */
static char *write_preload(char *text, const char *own)
{
    text = stpcpy(stpcpy(text, PRELOAD "="), own);
    if (strstr(own, FREEZE_LIBRARY))
        return text;
    return stpcpy(stpcpy(text, own[0] ? ":" : ""), frozen.library);
}

/* `memory` has restored_bytes(env): the vector, and then the new strings. */
static char *const *restore(char *const *env, void *memory)
{
    char **next = memory;
    char *text = (char *)memory + vector_bytes(env);
    for (char *const *entry = env; entry && *entry; entry++)
        if (!assigned_value(*entry, PRELOAD))
            *next++ = *entry;
    *next++ = text;
    text = write_preload(text, preload_of(env)) + 1;
    (void)stpcpy(stpcpy(text, FREEZE_VARIABLE "="), frozen.table);
    if (!variable_in(env, FREEZE_VARIABLE))
        *next++ = text;
    if (frozen.in_git && !variable_in(env, FREEZE_IN_GIT_VARIABLE))
        *next++ = FREEZE_IN_GIT_VARIABLE "=1";
    *next = NULL;
    return memory;
}

#define RESTORED(env) (needs_restoring(env) ? restore(env, alloca(restored_bytes(env))) : (env))

/* "--inplace", "-i", or "-i" among other flags, as in "-Pi". */
static bool is_in_place_option(const char *word)
{
    if (word[0] != '-')
        return false;
    return strcmp(word, "--inplace") == 0 || word[1 + strspn(word + 1, "CMNPer")] == 'i';
}

static bool is_yq_in_place(char *const *argv)
{
    if (!argv || !argv[0] || strcmp(freeze_last_component(argv[0]), "yq") != 0)
        return false;
    while (*++argv)
        if (is_in_place_option(*argv))
            return true;
    return false;
}

/* yq is written in Go, so its writes pass no hook. False, with errno: it must not start. */
static bool prepare_unseen_writes(char *const *argv)
{
    char copy[PATH_MAX];
    if (!is_yq_in_place(argv))
        return true;
    for (const char *word; (word = *++argv);)
        if (!version_choose(AT_FDCWD, &word, USE_WRITE, copy))
            return false;
    return true;
}

HOOK(int, execve, (const char *path, char *const *argv, char *const *env))
{
    env = RESTORED(env);
    return prepare_unseen_writes(argv) ? NEXT(execve)(path, argv, env) : -1;
}

HOOK(int, execvpe, (const char *name, char *const *argv, char *const *env))
{
    env = RESTORED(env);
    return prepare_unseen_writes(argv) ? NEXT(execvpe)(name, argv, env) : -1;
}

EXPORT(int, execv, (const char *path, char *const *argv))
{
    return hook_execve(path, argv, environ);
}

EXPORT(int, execvp, (const char *name, char *const *argv))
{
    return hook_execvpe(name, argv, environ);
}

#define SPAWN_HOOK(name)                                                                           \
    HOOK(int, name,                                                                                \
         (pid_t * pid, const char *path, const void *actions, const void *attributes,              \
          char *const *argv, char *const *env))                                                    \
    {                                                                                              \
        env = RESTORED(env);                                                                       \
        if (!prepare_unseen_writes(argv))                                                          \
            return errno;                                                                          \
        return NEXT(name)(pid, path, actions, attributes, argv, env);                              \
    }

SPAWN_HOOK(posix_spawn)
SPAWN_HOOK(posix_spawnp)

/* It starts its shell without the functions above, so the process's own variables are restored. */
HOOK(int, system, (const char *command))
{
    if (needs_restoring(environ)) {
        char *const *env = RESTORED(environ);
        if (setenv(PRELOAD, preload_of(env), true) < 0 ||
            setenv(FREEZE_VARIABLE, frozen.table, false) < 0)
            return -1;
    }
    return NEXT(system)(command);
}
