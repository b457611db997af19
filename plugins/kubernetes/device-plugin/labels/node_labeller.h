/*
 * node_labeller.h - the labels of the node say what its cards are, and follow them (feature_labels.h).
 *
 * The node is looked at when the cards have changed, and every ten minutes: whoever else writes the
 * same labels is left alone. Without the right to do so the log says it once.
 */
#ifndef DIVVY_KUBERNETES_DEVICE_PLUGIN_LABELS_NODE_LABELLER_H
#define DIVVY_KUBERNETES_DEVICE_PLUGIN_LABELS_NODE_LABELLER_H

#include <stdbool.h>

struct describe;
struct plugin;

struct describe *describe_new(struct plugin *p);
/* NULL is fine. The labels stay. */
void describe_free(struct describe *d);

/* An answer to GET /v1/inventory, after the plugin has taken it. `d` NULL: nothing happens. */
void describe_take(struct describe *d, const char *inventory);

/*
 * Called when the plugin shuts down. Removes its labels if the node's deployment label no longer
 * selects it; a restart or an upgrade keeps them. `d` may be NULL for both.
 */
void describe_retire(struct describe *d);
bool describe_is_retired(const struct describe *d);

#endif
