/*
 * node_labeller.h - the labels of the node say what its cards are, and follow them (feature_labels.h).
 *
 * The node is looked at when the cards have changed, and every ten minutes: whoever else writes the
 * same labels is left alone. Without the right to do so the log says it once.
 */
#ifndef DIVVY_KUBERNETES_DEVICE_PLUGIN_LABELS_NODE_LABELLER_H
#define DIVVY_KUBERNETES_DEVICE_PLUGIN_LABELS_NODE_LABELLER_H

#include <stdbool.h>

struct inventory;
struct node_labeller;
struct plugin;

struct node_labeller *node_labeller_new(struct plugin *p);
/* NULL is fine. The labels stay. */
void node_labeller_free(struct node_labeller *d);

/* Call it after the plugin has updated its devices from `inventory`. `d` may be NULL. */
void node_labeller_update(struct node_labeller *d, const struct inventory *inventory);

/*
 * Called when the plugin shuts down. Removes its labels if the node's deployment label no longer
 * selects it; a restart or an upgrade keeps them. `d` may be NULL for both.
 */
void node_labeller_retire(struct node_labeller *d);
bool node_labeller_is_retired(const struct node_labeller *d);

#endif
