/* rules.h - what the files of check.h's rules share. Nobody else includes it. */
#ifndef DIVVY_DOCTOR_KUBERNETES_RULES_H
#define DIVVY_DOCTOR_KUBERNETES_RULES_H

#include "doctor/kubernetes/check.h"

typedef void kubelet_rule(const struct kubelet_node *s, struct findings *ret);

extern kubelet_rule *const kubelet_node_rules[]; /* end with NULL */
extern kubelet_rule *const kubelet_cluster_rules[];

/* A finding with its name and weight; the caller adds the rest. */
struct finding *kubelet_add_finding(struct findings *ret, enum severity severity, const char *id,
                                    const char *fmt, ...) __attribute__((format(printf, 4, 5)));

/* "1.7.24" against 1 and 7. False: as new as that, or not known. */
bool kubelet_is_older(const char *version, unsigned major, unsigned minor);

/* How many cards Divvy may give to pods. */
size_t kubelet_count_gpus(const struct kubelet_node *s);

#endif
