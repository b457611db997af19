/* `divvy slurm`: for nodes whose jobs Slurm gives out. */
#include <string.h>

#include "cmd/divvy/gpus/gpu_inventory.h"
#include "client/render/doctor_view.h"
#include "cmd/divvy/admin/slurm.h"
#include "slurm/conf/site_read.h"

#define STATUS_FINDINGS 10 /* as `divvy layout plan`: there is something to do */

static const char doc[] =
    "For a node whose jobs Slurm gives out.\v"
    "  check    what is wrong with Slurm's files for the GPUs of this node\n"
    "  conf     files with which Slurm's jobs get slices that Divvy cuts\n"
    "  sync     tell Slurm what can be cut, after every change\n"
    "\n"
    "check reads slurm.conf, gres.conf, cgroup.conf and plugstack.conf, with "
    "all that they include, "
    "and what the driver shows. Each finding names file and line, what "
    "happens, and what to write.\n"
    "\n"
    "conf prints the files for the cards of pool slurm (divvy pool gpu0 "
    "slurm), or writes them into "
    "an empty folder with --dir. At a site that already runs Slurm, use --diff.\n"
    "\n"
    "Exit status of check: 0 nothing found, 10 findings.";

enum { KEY_DIFF = 0x200, KEY_DIR };

static const struct argp_option options[] = {
    { "dir", 'd', "DIR", 0, "where Slurm's files are; as a rule it is found", 1 },
    { "node", 'n', "NAME", 0,
      "this node as slurm.conf calls it, if not by its short name; conf takes several "
      "with the same cards, as node[1-8]",
      1 },
    { "once", 'o', NULL, 0, "sync: tell it once, and end", 1 },
    { "diff", KEY_DIFF, NULL, 0, "conf: print the changes to this site's files as a patch", 1 },
    { "d", KEY_DIR, "DIR", OPTION_HIDDEN, NULL, 1 }, /* abbreviations released before --diff */
    { "di", KEY_DIR, "DIR", OPTION_HIDDEN, NULL, 1 },
    { 0 },
};

static bool is_known(const char *word)
{
    return strcmp(word, "check") == 0 || strcmp(word, "conf") == 0 || strcmp(word, "sync") == 0;
}

static error_t parse(int key, char *arg, struct argp_state *state)
{
    struct slurm_args *c = state->input;
    switch (key) {
    case KEY_DIFF:
        c->diff = true;
        return 0;
    case KEY_DIR:
    case 'd':
        c->dir = arg;
        return 0;
    case 'n':
        c->node = arg;
        return 0;
    case 'o':
        c->once = true;
        return 0;
    case ARGP_KEY_ARG:
        if (c->subcommand)
            subcommand_reject_args("what is '%s' here? divvy slurm %s takes no further word", arg,
                                   c->subcommand);
        if (!is_known(arg))
            subcommand_reject_args("there is no divvy slurm %s; there are check, conf and sync",
                                   arg);
        c->subcommand = arg;
        return 0;
    case ARGP_KEY_END:
        if (!c->subcommand)
            subcommand_reject_args("what is to be done? divvy slurm check looks at Slurm's files");
        if (c->diff && !text_same(c->subcommand, "conf"))
            subcommand_reject_args("--diff is an option of divvy slurm conf");
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

static int check(const struct session *s, const struct slurm_args *c)
{
    AUTO(slurm_site) struct slurm_site site = SLURM_SITE_INIT;
    AUTO(findings) struct findings found = FINDINGS_INIT;
    AUTO(text) struct text t = TEXT_INIT;
    struct err e = ERR_INIT;
    if (slurm_site_read(c->dir, c->node, &site, &e) < 0)
        return subcommand_fail(s, &e);
    const char *root = getenv("DIVVY_DRIVER_ROOT");
    int status = gpu_inventory_get(s, &site.inv);
    if (status != STATUS_OK)
        return status;
    (void)device_numbers_read(root ? root : "/", &site.numbers,
                              NULL); /* then slices are not judged */
    slurm_site_check_files(&site, root);
    if (slurm_check(&site, &found, &e) < 0)
        return subcommand_fail(s, &e);
    if (s->json) {
        json_t *j = json_object();
        json_put(j, "findings", findings_json(&found));
        status = subcommand_print_json(j);
        json_decref(j);
    } else {
        doctor_draw(&found, NULL, &s->screen, &t);
        status = subcommand_print(&t);
    }
    return status == STATUS_OK && found.count ? STATUS_FINDINGS : status;
}

int subcommand_slurm(struct session *s, int argc, char **argv)
{
    struct slurm_args c = { .dir = NULL };
    struct subcommand_syntax words = {
        .options = options, .parser = parse, .args = "check\nconf\nsync", .doc = doc
    };
    subcommand_parse(s, &words, argc, argv, &c);
    return strcmp(c.subcommand, "check") == 0  ? check(s, &c)
           : strcmp(c.subcommand, "conf") == 0 ? slurm_conf(s, &c)
                                               : slurm_sync(s, &c);
}
