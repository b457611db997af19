#include "client/submit/output_warnings.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/text.h"
#include "client/command/advice.h"

/* The first directory of the path that is missing, if the user may not create it. Caller frees. */
static char *find_uncreatable(const char *cwd, const char *output)
{
    if (!output)
        return NULL;
    auto_free char *path = output[0] == '/' ? text_dup(output) : text_fmt("%s/%s", cwd, output);
    path[strcspn(path, "%{")] = '\0'; /* the rest depends on the job */
    auto_free char *missing = NULL;
    for (char *slash; (slash = strrchr(path, '/'));) {
        *slash = '\0';
        if (access(path[0] ? path : "/", W_OK) == 0)
            return NULL;
        if (errno != ENOENT)
            return take_ptr(missing);
        free(missing);
        missing = text_dup(path);
    }
    return NULL;
}

void output_warnings_print(const struct job_spec *s)
{
    static bool printed; /* a batch file may have thousands of such lines */
    if (printed)
        return;
    auto_free char *missing = find_uncreatable(s->cwd, s->output);
    if (!missing)
        missing = find_uncreatable(s->cwd, s->error);
    if (!missing)
        return;
    printed = true;
    text_make_printable(missing);
    advice_print("the output needs the directory %.200s, which does not exist and which you "
                 "cannot create; the job cannot start without it",
                 missing);
}
