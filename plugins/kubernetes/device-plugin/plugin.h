/*
 * plugin.h - the device plugin as a whole: divvyd on one side, the kubelet on the other.
 *
 * divvyd cuts, the plugin lists and answers, the kubelet hands out. Eight things go on
 * beside each other in one loop:
 *
 *     device_sync.c   what divvyd says of the cards becomes the lists that the kubelet has
 *     allocatable.c what the scheduler believes of this node is kept true, so that no pod is lost
 *     mig_config_label.c   a label of the node says what its cards are cut into
 *     node_labeller.c the labels of the node say what its cards are
 *     pending_pods.c a slice is cut for pods that wait for one
 *     offers.c    divvyd is told what may be given out
 *     reconcile.c  the kubelet's pods and divvyd's leases are compared, and the next step taken
 *     plugin.c  the kubelet asks, and is answered from memory
 *
 * The API server is asked by a program of its own (apiserver_helper.h).
 *
 * Nothing is kept on disk: pods, leases and cards are known to others, who outlive it.
 */
#ifndef DIVVY_KUBERNETES_DEVICE_PLUGIN_PLUGIN_H
#define DIVVY_KUBERNETES_DEVICE_PLUGIN_PLUGIN_H

#include "kubernetes/transport/loop.h"
#include "kubernetes/device-plugin/settings.h"

struct plugin;

/*
 * Begins to serve the kubelet that `take` names; takes the settings. -ENOENT: there is no kubelet;
 * -EBUSY: another one of these programs serves it.
 */
int plugin_open(struct loop *l, struct settings *take, struct plugin **ret, struct err *e);

/* Other settings from now on; takes them. Folders stay as they were. */
void plugin_set_settings(struct plugin *p, struct settings *take);

/* The kubelet's folder went away: nothing more can come. */
bool plugin_is_lost(const struct plugin *p);

/*
 * It is about to end: its devices leave as slices do that go. Else the scheduler would send pods here for
 * up to 10 s more, and a kubelet without a plugin rejects them for good.
 */
void plugin_retire(struct plugin *p);
/* The scheduler, the kubelet and divvyd know. */
bool plugin_is_retired(const struct plugin *p);

/* Pods run on; new ones wait until the next one begins. NULL is fine. */
void plugin_close(struct plugin *p);

#endif
