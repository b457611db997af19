#include "host/snapshot/freeze/preload.h"

#include <fcntl.h>
#include <libgen.h>
#include <sys/mman.h>

#include "base/cleanup.h"
#include "base/environment.h"
#include "base/file.h"
#include "base/location/installation.h"
#include "base/paths.h"
#include "base/text.h"
#include "host/snapshot/freeze/table.h"

#define PRELOAD "LD_PRELOAD"

static char *installed_library(void)
{
    return installation_path(INSTALLED_LIB, "freeze/" FREEZE_LIBRARY);
}

static char *preload_path(const char *root, const char *installed)
{
    if (!strpbrk(installed, FREEZE_PRELOAD_SEPARATORS))
        return text_dup(installed);
    return file_under(root, PATH_RUN_DIR "/" FREEZE_LIBRARY);
}

int freeze_preload_check(const char *root, struct err *e)
{
    auto_free char *installed = installed_library();
    auto_free char *path = preload_path(root, installed);
    if (strpbrk(path, FREEZE_PRELOAD_SEPARATORS))
        return err_set(
            e, -ELIBACC,
            "cannot preload %.140s; install Divvy in a directory without spaces or colons",
            installed);
    auto_close int fd = open(installed, O_RDONLY | O_CLOEXEC);
    void *code = fd < 0 ? MAP_FAILED : mmap(NULL, 1, PROT_EXEC, MAP_PRIVATE, fd, 0);
    if (code == MAP_FAILED)
        return err_set(e, -ELIBACC, "cannot load %.140s: %s", installed, strerror(errno));
    (void)munmap(code, 1); /* cannot fail */
    if (!file_is_elf(installed))
        return err_set(e, -ELIBACC, "%.140s is damaged; reinstall Divvy", installed);
    return 0;
}

/* Other jobs may be using the link, so it is replaced in one step. */
static int replace_link(const char *target, const char *path, struct err *e)
{
    auto_free char *temporary = text_fmt("%s.%d", path, (int)getpid());
    (void)unlink(temporary); /* left only by a process that was killed here */
    if (symlink(target, temporary) < 0 || rename(temporary, path) < 0)
        return err_sys(e, "cannot create %.200s", path);
    return 0;
}

int freeze_preload_provide(const char *root, char **ret_library, struct err *e)
{
    auto_free char *installed = installed_library();
    auto_free char *path = preload_path(root, installed);
    int r = text_same(path, installed) ? 0 : replace_link(installed, path, e);
    if (r == 0)
        *ret_library = take_ptr(path);
    return r;
}

static void set_preload(char ***env, const char *value)
{
    environment_remove_prefix(*env, PRELOAD "=");
    if (value[0])
        environment_add(env, PRELOAD, value);
}

void freeze_preload_remove(char ***env)
{
    AUTO(text) struct text kept = TEXT_INIT;
    auto_free char *libraries = text_dup(environment_find(*env, PRELOAD));
    environment_remove_prefix(*env, FREEZE_VARIABLE "=");
    environment_remove_prefix(*env, FREEZE_IN_GIT_VARIABLE "=");
    if (!libraries || !strstr(libraries, FREEZE_LIBRARY))
        return;
    for (char *rest = libraries, *path; (path = strsep(&rest, FREEZE_PRELOAD_SEPARATORS));)
        if (path[0] && !text_same(file_base_name(path), FREEZE_LIBRARY))
            text_addf(&kept, "%s%s", kept.len ? ":" : "", path);
    set_preload(env, kept.buf);
}

void freeze_preload_add(char ***env, const char *library, const char *table)
{
    freeze_preload_remove(env);
    const char *own = environment_find(*env, PRELOAD);
    auto_free char *libraries = own ? text_fmt("%s:%s", own, library) : text_dup(library);
    set_preload(env, libraries);
    environment_add(env, FREEZE_VARIABLE, table);
}

char *freeze_preload_own_snapshot(void)
{
    auto_free char *table = text_dup(getenv(FREEZE_VARIABLE));
    if (!table || table[0] != '/' || access(table, F_OK) < 0)
        return NULL;
    return text_dup(dirname(table));
}
