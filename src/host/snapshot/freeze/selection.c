#include "host/snapshot/freeze/selection.h"

#include <libgen.h>
#include <string.h>
#include <sys/stat.h>

#include "base/cleanup.h"
#include "base/text.h"
#include "host/snapshot/file_kind.h"

struct directory {
    char *path;
    bool holds_source;
};

/* Editors leave files such as .a.yaml.swp and a.yaml~. */
static bool is_incidental(const char *name)
{
    return name[0] == '.' || name[strlen(name) - 1] == '~' || file_is_placeholder(name);
}

static bool is_data_file(DIR *listing, const char *directory, const char *name)
{
    auto_free char *path = text_fmt("%s/%s", directory, name);
    struct stat st;
    if (is_incidental(name) || file_kind_of(path) != FILE_DATA)
        return false;
    return fstatat(dirfd(listing), name, &st, 0) == 0 && !S_ISDIR(st.st_mode);
}

static bool has_data(const struct freeze_selection *s, const char *directory)
{
    auto_free char *path = text_fmt("%s/%s", s->repository, directory);
    auto_dir DIR *listing = opendir(path);
    for (const struct dirent *entry; listing && (entry = readdir(listing));)
        if (is_data_file(listing, directory, entry->d_name))
            return true;
    return false;
}

bool freeze_selects(struct freeze_selection *s, const char *path, bool tracked)
{
    enum file_kind kind = file_kind_of(path);
    if (!file_kind_is_freezable(kind))
        return false;
    auto_free char *copy = text_dup(path);
    const char *name = dirname(copy);
    struct directory *d = map_get_name(&s->directories, name);
    if (!d) {
        d = mem_new(sizeof *d);
        d->path = text_dup(name);
        d->holds_source = tracked || text_same(name, ".") || !has_data(s, name);
        map_put_name(&s->directories, d->path, d);
    }
    return kind == FILE_SCRIPT || d->holds_source;
}

void freeze_selection_done(struct freeze_selection *s)
{
    struct directory *d;
    for (size_t i = 0; (d = map_next(&s->directories, &i));) {
        free(d->path);
        free(d);
    }
    map_done(&s->directories);
}
