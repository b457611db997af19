/*
 * rule_helpers.h - helpers shared by the rules of check.h. Private to this directory.
 */
#ifndef DIVVY_DOCTOR_KUBERNETES_RULE_HELPERS_H
#define DIVVY_DOCTOR_KUBERNETES_RULE_HELPERS_H

#include "doctor/kubernetes/check.h"

typedef void kubelet_rule(const struct kubelet_node *s, struct findings *ret);

extern kubelet_rule *const kubelet_node_rules[]; /* all are NULL-terminated */
extern kubelet_rule *const kubelet_cluster_rules[];
extern kubelet_rule *const kubelet_offer_rules[];
extern kubelet_rule *const kubelet_pod_rules[];
extern kubelet_rule *const kubelet_quota_rules[];

/* Adds a finding with its ID, severity and title. The caller adds the cause and the commands. */
struct finding *kubelet_add_finding(struct findings *ret, enum severity severity, const char *id,
                                    const char *fmt, ...) __attribute__((format(printf, 4, 5)));

/* True if `version`, such as "1.7.24", is older than major.minor. False if it is unknown. */
bool kubelet_is_older(const char *version, unsigned major, unsigned minor);

/* Counts the GPUs in pool kubernetes. */
size_t kubelet_count_gpus(const struct kubelet_node *s);

/* The value of a node label, or "" if the node lacks it. Caller frees. */
char *kubelet_label(const struct kubelet_node *s, const char *name);

/* True for the name of a GPU, slice or GPU share, such as "nvidia.com/mig-1g.10gb". */
bool kubelet_is_gpu_resource(const char *name);

/* New reference: an object whose keys are those of these resources that the node advertises. */
json_t *kubelet_gpu_resources(const struct kubelet_node *s);

#endif
