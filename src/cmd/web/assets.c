#include "cmd/web/assets.h"

#include <fcntl.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/file.h"
#include "base/macros.h"

#define FILE_MAX (1024u * 1024u)

static const char *const types[][2] = {
    { ".html", "text/html; charset=utf-8" },
    { ".css", "text/css; charset=utf-8" },
    { ".js", "text/javascript; charset=utf-8" },
    { ".json", "application/json" },
    { ".svg", "image/svg+xml" },
};

const char *assets_type(const char *name)
{
    const char *extension = strrchr(name, '.');
    for (size_t i = 0; i < ARRAY_LEN(types); i++)
        if (text_same(extension, types[i][0]))
            return types[i][1];
    return NULL;
}

static bool read_from(const char *directory, const char *name, struct text *ret)
{
    auto_free char *path = text_fmt("%s/%s", directory, name);
    auto_free char *data = NULL;
    size_t size = 0;
    if (strstr(name, "..") || file_read(AT_FDCWD, path, FILE_MAX, &data, &size, NULL) < 0)
        return false;
    text_addn(ret, data, size);
    return true;
}

bool assets_get(const char *directory, const char *name, struct text *ret)
{
    if (directory)
        return read_from(directory, name, ret);
    for (const struct asset *a = assets; a->name; a++) {
        if (strcmp(a->name, name) == 0) {
            text_addn(ret, a->data, a->size);
            return true;
        }
    }
    return false;
}
