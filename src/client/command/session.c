/* How a call of `divvy` begins, whichever of its two programs takes it. */
#include "client/command/subcommand.h"

#include <string.h>

/* "--root DIR" or "--root=DIR" at argv[*i], which is then its last word. */
static bool take(const char *option, int argc, char **argv, int *i, char **ret)
{
    size_t len = strlen(option);
    bool behind = text_starts(argv[*i], option) && argv[*i][len] == '=';
    if (!behind && (strcmp(argv[*i], option) != 0 || *i + 1 >= argc))
        return false;
    free(*ret);
    *ret = text_dup(behind ? argv[*i] + len + 1 : argv[++*i]);
    return true;
}

int session_parse_global_options(struct session *s, int argc, char **argv)
{
    int i = 1;
    for (; i < argc && argv[i][0] == '-'; i++) {
        if (strcmp(argv[i], "--json") == 0)
            s->json = true;
        else if (!take("--root", argc, argv, &i, &s->root) &&
                 !take("--host", argc, argv, &i, &s->hosts))
            break;
    }
    return i;
}

void session_done(struct session *s)
{
    free(s->root);
    free(s->hosts);
}

bool session_is_mig_parted(int argc, char **argv)
{
    const char *slash = argc > 0 ? strrchr(argv[0], '/') : NULL;
    return argc > 0 && strcmp(slash ? slash + 1 : argv[0], "nvidia-mig-parted") == 0;
}
