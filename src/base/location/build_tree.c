#include "base/location/build_tree.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/cleanup.h"
#include "base/text.h"

/* Anyone can create these names in a directory such as /tmp, but cannot replace the program. */
static bool is_shared(const char *dir)
{
    struct stat st;
    return stat(dir, &st) < 0 || (st.st_mode & S_ISVTX) != 0;
}

char *build_tree_data(const char *name)
{
    auto_free char *dir = realpath("/proc/self/exe", NULL);
    char *slash;
    while (dir && (slash = strrchr(dir, '/')) && slash != dir) {
        *slash = '\0';
        auto_free char *path = text_fmt("%s/divvy-build-data/%s", dir, name);
        struct stat st;
        if (lstat(path, &st) == 0 && S_ISLNK(st.st_mode) && !is_shared(dir))
            return take_ptr(path);
    }
    return NULL;
}
