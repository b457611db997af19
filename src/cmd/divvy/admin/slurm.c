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
    struct slurm_call *c = state->input;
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
        if (c->verb)
            verb_refuse("what is '%s' here? divvy slurm %s takes no further word", arg, c->verb);
        if (!is_known(arg))
            verb_refuse("there is no divvy slurm %s; there are check, conf and sync", arg);
        c->verb = arg;
        return 0;
    case ARGP_KEY_END:
        if (!c->verb)
            verb_refuse("what is to be done? divvy slurm check looks at Slurm's files");
        if (c->diff && !text_same(c->verb, "conf"))
            verb_refuse("--diff is an option of divvy slurm conf");
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

static int check(const struct session *s, const struct slurm_call *c)
{
    AUTO(slurm_site) struct slurm_site site = SLURM_SITE_INIT;
    AUTO(findings) struct findings found = FINDINGS_INIT;
    AUTO(text) struct text t = TEXT_INIT;
    struct err e = ERR_INIT;
    if (slurm_site_read(c->dir, c->node, &site, &e) < 0)
        return verb_fail(s, &e);
    const char *root = getenv("DIVVY_DRIVER_ROOT");
    int status = cards_now(s, &site.inv);
    if (status != STATUS_OK)
        return status;
    (void)grant_numbers_read(root ? root : "/", &site.numbers,
                             NULL); /* then slices are not judged */
    slurm_site_look(&site, root);
    if (slurm_check(&site, &found, &e) < 0)
        return verb_fail(s, &e);
    if (s->json) {
        json_t *j = json_object();
        json_put(j, "findings", findings_json(&found));
        status = verb_print_json(j);
        json_decref(j);
    } else {
        doctor_draw(&found, NULL, &s->screen, &t);
        status = verb_print(&t);
    }
    return status == STATUS_OK && found.count ? STATUS_FINDINGS : status;
}

int verb_slurm(struct session *s, int argc, char **argv)
{
    struct slurm_call c = { .dir = NULL };
    struct verb_words words = {
        .options = options, .parser = parse, .args = "check\nconf\nsync", .doc = doc
    };
    verb_parse(s, &words, argc, argv, &c);
    return strcmp(c.verb, "check") == 0  ? check(s, &c)
           : strcmp(c.verb, "conf") == 0 ? slurm_conf(s, &c)
                                         : slurm_sync(s, &c);
}
