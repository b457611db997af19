/* `divvy top`: checks its options and executes divvy-top. */
#include "client/command/libexec.h"
#include "client/command/top_options.h"

int subcommand_top(struct session *s, int argc, char **argv)
{
    static char name[] = "divvy-top";
    struct top_options options;
    auto_free char **words = mem_new(((size_t)argc + 2) * sizeof *words);
    auto_free char *hosts = s->hosts ? text_fmt("--host=%s", s->hosts) : NULL;
    words[0] = name;
    words[1] = hosts;
    for (int i = 1; i < argc; i++)
        words[i + (hosts != NULL)] = argv[i]; /* argp reorders the original */
    top_options_parse(s, argc, argv, &options);
    if (s->root)
        (void)setenv("DIVVY_ROOT", s->root, 1); /* fails only without memory */
    return libexec_run(name, words);
}
