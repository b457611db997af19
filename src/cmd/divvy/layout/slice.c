/* `divvy slice`: creates or destroys one slice, and leaves the others unchanged. */
#include <string.h>

#include "cmd/divvy/layout/layout.h"

static const char doc[] =
    "Create or destroy one slice; nothing else on the GPU changes.\v  create GPU PROFILE[@START]   "
    " at START, or where it leaves the most room\n  destroy ADDRESS               the address "
    "shown by 'divvy gpus'\n\n  divvy slice create gpu0 2g.20gb\n  divvy slice create gpu0 "
    "1c.3g.40gb@4.0\n  divvy slice destroy gpu0/2g.20gb@4\n\nFor operators. The exit status is "
    "that of divvy layout apply.";

static const struct argp_option options[] = {
    { "wait", 'w', NULL, 0, "wait if the GPU or slice is in use", 1 },
    { "yes", 'y', NULL, 0, "create: enable MIG without confirmation", 1 },
    { 0 },
};

struct slice_call {
    struct layout_args layout;
    const char *words[3];
    size_t count;
};

static error_t parse(int key, char *arg, struct argp_state *state)
{
    struct slice_call *c = state->input;
    switch (key) {
    case 'w':
        c->layout.wait = true;
        return 0;
    case 'y':
        c->layout.yes = true;
        return 0;
    case ARGP_KEY_ARG:
        if (c->count == sizeof c->words / sizeof *c->words)
            subcommand_reject_args("unexpected '%s': specify only one slice", arg);
        c->words[c->count++] = arg;
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

int subcommand_slice(struct session *s, int argc, char **argv)
{
    struct slice_call c = { .count = 0 };
    struct subcommand_syntax words = { .options = options,
                                       .parser = parse,
                                       .args = "create GPU PROFILE[@START]\ndestroy ADDRESS",
                                       .doc = doc };
    subcommand_parse(s, &words, argc, argv, &c);
    c.layout.word = "slice";
    if (c.count == 3 && strcmp(c.words[0], "create") == 0) {
        bool number = strspn(c.words[1], "0123456789") == strlen(c.words[1]);
        auto_free char *address = text_fmt("%s%s/%s", number ? "gpu" : "", c.words[1], c.words[2]);
        c.layout.make = address;
        return layout_apply(s, &c.layout);
    }
    if (c.count == 2 && strcmp(c.words[0], "destroy") == 0) {
        c.layout.unmake = c.words[1];
        return layout_apply(s, &c.layout);
    }
    return subcommand_usage_error(
        s, "expected divvy slice create gpu0 2g.20gb, or divvy slice destroy gpu0/2g.20gb@4");
}
