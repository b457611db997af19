#include "host/snapshot/freeze/selection.h"

#include <libgen.h>

#include "base/cleanup.h"
#include "base/text.h"
#include "host/snapshot/file_kind.h"

bool freeze_selects(struct freeze_selection *s, const char *path, bool tracked)
{
    enum file_kind kind = file_kind_of(path);
    if (!file_kind_is_freezable(kind))
        return false;
    auto_free char *copy = text_dup(path);
    const char *directory = dirname(copy);
    if (text_same(directory, ".") || map_get_name(&s->source_directories, directory))
        return true;
    if (tracked) {
        char *name = text_dup(directory);
        map_put_name(&s->source_directories, name, name);
    }
    return tracked || kind == FILE_SCRIPT;
}

void freeze_selection_done(struct freeze_selection *s)
{
    char *name;
    for (size_t i = 0; (name = map_next(&s->source_directories, &i));)
        free(name);
    map_done(&s->source_directories);
}
