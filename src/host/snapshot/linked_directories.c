#include "host/snapshot/linked_directories.h"

#include <dirent.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/text.h"

#define NAMED_MAX 10

static int is_candidate(const struct dirent *entry)
{
    bool of_tool = entry->d_name[0] == '.' || text_same(entry->d_name, "__pycache__");
    return !of_tool && (entry->d_type == DT_DIR || entry->d_type == DT_UNKNOWN);
}

static bool becomes_link(const struct project_files *p, const char *path)
{
    struct stat st;
    return !manifest_find(&p->files, path + strlen(p->parent) + 1) && lstat(path, &st) == 0 &&
           S_ISDIR(st.st_mode);
}

static void add_below(const struct project_files *p, const char *copied, struct text *names,
                      size_t *count)
{
    auto_free char *dir = text_fmt("%s/%s", p->parent, copied);
    struct dirent **entries = NULL;
    int found = scandir(dir, &entries, is_candidate, alphasort);
    for (int i = 0; i < found; i++) {
        auto_free char *path = text_fmt("%s/%s", dir, entries[i]->d_name);
        if (becomes_link(p, path) && ++*count <= NAMED_MAX)
            text_addf(names, "%s%s/", names->len ? ", " : "", path + strlen(p->root) + 1);
        free(entries[i]);
    }
    free(entries);
}

char *linked_directories_text(const struct project_files *p)
{
    AUTO(text) struct text names = TEXT_INIT;
    size_t count = 0;
    for (size_t i = 0; i < p->files.count; i++)
        if (p->files.entries[i]->size == MANIFEST_DIRECTORY)
            add_below(p, p->files.entries[i]->path, &names, &count);
    if (count > NAMED_MAX)
        text_addf(&names, " and %zu more", count - NAMED_MAX);
    return count ? text_take(&names) : NULL;
}
