/* `divvy kubernetes`: diagnoses GPU problems on a Kubernetes node. */
#include <string.h>

#include "base/cleanup.h"
#include "cmd/divvy/gpus/gpu_inventory.h"
#include "client/render/doctor_view.h"
#include "doctor/kubernetes/gather.h"

static const char doc[] =
    "Commands for a Kubernetes node.\v  check    find out why pods on this node cannot use its "
    "GPUs\n\ncheck examines the GPUs, the container runtime and its CDI settings, the device "
    "plugins on this node and, with kubectl, the node's labels and the cluster's feature gates. "
    "Each finding includes the lines or commands that fix it.\n\nExit status of check: 0 nothing "
    "found, 10 findings.";

static const struct argp_option options[] = {
    { "kubelet", 'k', "DIR", 0, "the kubelet's directory (default: /var/lib/kubelet)", 1 },
    { "node", 'n', "NAME", 0, "the node's name in Kubernetes (default: the host name)", 1 },
    { "input", 'i', "FILE", 0,
      "without kubectl, as in a pod: a file with the output of 'kubectl get node NAME -o json', "
      "then of 'kubectl get --raw /metrics'; - is standard input",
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
            subcommand_reject_args("unexpected '%s': divvy kubernetes %s takes no arguments", arg,
                                   c->subcommand);
        if (strcmp(arg, "check") != 0)
            subcommand_reject_args("unknown subcommand '%s'; use divvy kubernetes check", arg);
        c->subcommand = arg;
        return 0;
    case ARGP_KEY_END:
        if (!c->subcommand)
            subcommand_reject_args(
                "specify a subcommand: divvy kubernetes check examines this node");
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
    return status == STATUS_OK && found.count ? STATUS_ACTION_NEEDED : status;
}
