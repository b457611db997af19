/* The part of cluster_key.h that is linked without libyaml. */
#include "config/cluster_key.h"

#include <fcntl.h>
#include <string.h>

#include "base/file.h"
#include "base/paths.h"

static bool scan(const char *root, bool anywhere)
{
    auto_free char *path = file_under(root, PATH_CONFIG_FILE);
    auto_free char *text = NULL;
    if (file_read(AT_FDCWD, path, YAML_BYTES_MAX, &text, NULL, NULL) < 0)
        return false;
    for (char *rest = text, *line; (line = strsep(&rest, "\n"));) {
        const char *word = strstr(line, "cluster");
        bool placed = anywhere ? word && line[strspn(line, " \t")] != '#'
                               : word == line + strspn(line, "\"'\xEF\xBB\xBF");
        if (word && placed &&
            word[strlen("cluster") + strspn(word + strlen("cluster"), "\"' \t")] == ':')
            return true;
    }
    return false;
}

bool cluster_key_begins_line(const char *root)
{
    return scan(root, false);
}

bool cluster_key_may_be_set(const char *root)
{
    return scan(root, true);
}
