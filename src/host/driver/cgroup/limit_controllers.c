#include "host/driver/cgroup/limit_controllers.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/file.h"
#include "base/macros.h"
#include "base/text.h"

#define LIST_BYTES 4096

static const char *const controllers[] = { "dmem", "misc" };

static bool is_active(const char *cgroup, const char *controller)
{
    auto_free char *path = text_fmt("%s/cgroup.controllers", cgroup);
    auto_free char *list = NULL;
    return file_read(AT_FDCWD, path, LIST_BYTES, &list, NULL, NULL) == 0 &&
           strstr(list, controller);
}

static void enable(const char *cgroup, const char *controller)
{
    const char *slash = strrchr(cgroup, '/');
    if (!slash || is_active(cgroup, controller))
        return;
    auto_free char *parent = text_ndup(cgroup, (size_t)(slash - cgroup));
    auto_free char *path = text_fmt("%s/cgroup.subtree_control", parent);
    auto_close int fd = open(path, O_WRONLY | O_CLOEXEC);
    if (fd < 0)
        return; /* This is the root, or the parent is not ours to change. */
    enable(parent, controller);
    auto_free char *word = text_fmt("+%s", controller);
    (void)file_write_all(fd, word, strlen(word), NULL); /* The caller checks the effect. */
}

void limit_controllers_enable(const char *cgroup)
{
    for (size_t i = 0; i < ARRAY_LEN(controllers); i++)
        enable(cgroup, controllers[i]);
}

bool limit_controllers_are_active(const char *driver_root, const char *cgroup)
{
    auto_free char *under_root = file_under(driver_root, cgroup);
    const char *dir = access(under_root, F_OK) == 0 ? under_root : cgroup;
    for (size_t i = 0; i < ARRAY_LEN(controllers); i++)
        if (is_active(dir, controllers[i]))
            return true;
    return false;
}
