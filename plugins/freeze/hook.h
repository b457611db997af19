/*
 * hook.h - defines a function that replaces one of the C library.
 *
 *     HOOK(int, unlink, (const char *path))
 *     {
 *         return NEXT(unlink)(path);
 *     }
 *
 * The next definition is looked up at loading, because dlsym is unsafe in a signal handler and after
 * vfork. It is also looked up on demand, for the constructors of other libraries.
 */
#ifndef DIVVY_FREEZE_HOOK_H
#define DIVVY_FREEZE_HOOK_H

#include <dlfcn.h>

#include "cuda/old_glibc.h" /* a container that the job starts may load the library too */

/* The symbol is named in assembly, so that it does not conflict with the C library's headers. */
#define EXPORT(type, name, parameters)                                                             \
    __attribute__((visibility("default"))) type hook_##name parameters __asm__(#name);             \
    type hook_##name parameters

#define HOOK(type, name, parameters)                                                               \
    static type(*next_##name) parameters;                                                          \
    __attribute__((constructor)) static void find_##name(void)                                     \
    {                                                                                              \
        if (!next_##name && !(next_##name = dlsym(RTLD_NEXT, #name)))                              \
            (void)dlerror(); /* clears it */                                                       \
    }                                                                                              \
    EXPORT(type, name, parameters)

/* NULL if this C library lacks the function. */
#define NEXT(name) (find_##name(), next_##name)

#endif
