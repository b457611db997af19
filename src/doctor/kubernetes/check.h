/*
 * check.h - what keeps the pods of this node from cards and slices?
 *
 * Pure: what was seen of the node goes in, findings come out, the worst first. Each has the
 * lines to write, or the commands that help. What is not known is no finding.
 *
 *     AUTO(kubelet_site) struct kubelet_node site = KUBELET_NODE_INIT;
 *     kubelet_check(&site, &found);
 *
 * A new rule is a function in check.c or check_cluster.c, its line in the list there, and a site in
 * tests/unit/doctor/kubernetes/test_check.c on which it speaks.
 */
#ifndef DIVVY_DOCTOR_KUBERNETES_CHECK_H
#define DIVVY_DOCTOR_KUBERNETES_CHECK_H

#include "core/proto/doctor_finding.h"
#include "core/gpu/inventory.h"

enum kubelet_runtime { RUNTIME_UNKNOWN = 0, RUNTIME_CONTAINERD, RUNTIME_CRIO };

/* What was seen of a node. Texts that are not known are NULL. */
struct kubelet_node {
    char *node; /* this machine, as Kubernetes calls it */
    enum kubelet_runtime runtime;
    char *runtime_version; /* "1.7.24" */
    char *runtime_config;  /* all settings, as the runtime itself prints them (TOML) */
    char *runtime_file;    /* where people change them */
    char *cdi;             /* path of Divvy's CDI specification; NULL: there is none */
    char *cdi_content;     /* of that file */
    char *root_dir;        /* the kubelet's --root-dir, if it has that option */
    bool wrong_root;       /* Divvy's plugin or driver uses another directory */
    char *allocatable;     /* of the node, as JSON */
    bool theirs;           /* NVIDIA's device plugin runs */
    bool plugin, driver;   /* Divvy's device plugin, its DRA driver */
    char *labels;          /* of the node, as JSON */
    char *version;         /* of its kubelet: "v1.34.3" */
    char *gates;           /* of the API server, as it tells Prometheus */
    struct inventory inv;
    char **unseen; /* what could not be looked at, for people */
};

#define KUBELET_NODE_INIT                                                                          \
    {                                                                                              \
        .node = NULL                                                                               \
    }
void kubelet_node_done(struct kubelet_node *s);

void kubelet_check(const struct kubelet_node *s, struct findings *ret);

/*
 * The value of `key = …` in TOML, wherever it stands, as it is written there, in one line; NULL: it is
 * not there, or only in a comment. Caller frees.
 */
char *toml_value(const char *toml, const char *key);

#endif
