/* `divvy kubernetes`: for nodes whose pods get cards and slices. */
#include <string.h>

#include "base/cleanup.h"
#include "cmd/divvy/gpus/gpu_inventory.h"
#include "client/render/doctor_view.h"
#include "doctor/kubernetes/gather.h"

#define STATUS_FINDINGS 10 /* as `divvy slurm check` */

static const char doc[] =
    "For a node whose pods get cards and slices.\v"
    "  check    what keeps pods of this node from its cards\n"
    "\n"
    "It looks at the cards, the container runtime and its CDI settings, at the device plugins that "
    "run here, and, with kubectl, at the labels of the node and the features of the cluster. Each "
    "finding has the lines to write or the commands that help.\n"
    "\n"
    "Exit status of check: 0 nothing found, 10 findings.";

static const struct argp_option options[] = {
    { "kubelet", 'k', "DIR", 0, "the kubelet's folder (default: /var/lib/kubelet)", 1 },
    { "node", 'n', "NAME", 0, "this node as Kubernetes calls it, if not by the name of the host",
      1 },
    { "input", 'i', "FILE", 0,
      "where there is no kubectl, as in a pod: the output of 'kubectl get node NAME -o json', then "
      "of 'kubectl get --raw /metrics'; - is standard input",
      1 },
    { 0 },
};

struct call {
    const char *subcommand;
    struct kubelet_options place;
};

static error_t parse(int key, char *arg, struct argp_state *state)
{
    struct call *c = state->input;
    switch (key) {
    case 'k':
        c->place.dir = arg;
        return 0;
    case 'i':
        c->place.input = arg;
        return 0;
    case 'n':
        c->place.node = arg;
        return 0;
    case ARGP_KEY_ARG:
        if (c->subcommand)
            subcommand_reject_args("what is '%s' here? divvy kubernetes %s takes no further word",
                                   arg, c->subcommand);
        if (strcmp(arg, "check") != 0)
            subcommand_reject_args("there is no divvy kubernetes %s; there is check", arg);
        c->subcommand = arg;
        return 0;
    case ARGP_KEY_END:
        if (!c->subcommand)
            subcommand_reject_args("what is to be done? divvy kubernetes check looks at this node");
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

int subcommand_kubernetes(struct session *s, int argc, char **argv)
{
    AUTO(kubelet_node) struct kubelet_node site = KUBELET_NODE_INIT;
    AUTO(findings) struct findings found = FINDINGS_INIT;
    AUTO(text) struct text t = TEXT_INIT;
    struct err e = ERR_INIT;
    struct call c = { .subcommand = NULL };
    struct subcommand_syntax words = {
        .options = options, .parser = parse, .args = "check", .doc = doc
    };
    subcommand_parse(s, &words, argc, argv, &c);
    c.place.root = s->root ? s->root : getenv("DIVVY_ROOT");
    if (kubelet_node_gather(&c.place, &site, &e) < 0)
        return subcommand_fail(s, &e);
    int status = gpu_inventory_get(s, &site.inv);
    if (status != STATUS_OK)
        return status;
    kubelet_check(&site, &found);
    if (s->json) {
        json_t *j = json_object();
        json_put(j, "findings", findings_json(&found));
        status = subcommand_print_json(j);
        json_decref(j);
    } else {
        doctor_draw(&found, site.unseen, &s->screen, &t);
        status = subcommand_print(&t);
    }
    return status == STATUS_OK && found.count ? STATUS_FINDINGS : status;
}
