/* Fuzzes libdivvy's extraction of values from JSON. The input is a path, a NUL and the text. */
#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "fuzz.h"
#include "libdivvy/divvy.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *text = calloc(1, size + 2); /* two NULs, so that any input has a path and a text */
    if (!text)
        return 0;
    if (size)
        memcpy(text, data, size);
    const char *json = text + strlen(text) + 1;
    int len = divvy_value(json, text, NULL, 0);
    if (len >= 0) {
        char *value = malloc((size_t)len + 1);
        assert(value && divvy_value(json, text, value, (size_t)len + 1) == len);
        assert(strlen(value) == (size_t)len && divvy_value(json, "", NULL, 0) > -1);
        assert(len == 0 || divvy_value(json, text, value, (size_t)len) == -ENOSPC);
        free(value);
    } else {
        assert(len == -EINVAL || len == -ENOENT || len == -ENODATA);
    }
    free(text);
    return 0;
}
