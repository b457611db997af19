/*
 * mig_config_label.h - the node's label nvidia.com/mig.config says what its cards are cut into.
 *
 * As with NVIDIA's MIG manager: the label names a layout of a file, nvidia.com/mig.config.state
 * says how it went (pending, rebooting, success, failed). divvyd does the work, on cards of pool
 * kubernetes alone, and waits for pods whose slices have to go; the others run on.
 *
 * An annotation keeps which label was carried out last: a plugin that starts again changes
 * nothing, whatever an administrator did since. A label that is removed and set again is applied
 * again. A failed layout is also retried at startup and when the file changes.
 */
#ifndef DIVVY_KUBERNETES_DEVICE_PLUGIN_LABELS_MIG_CONFIG_LABEL_H
#define DIVVY_KUBERNETES_DEVICE_PLUGIN_LABELS_MIG_CONFIG_LABEL_H

struct mig_config_label;
struct plugin;

struct mig_config_label *mig_config_label_new(struct plugin *p);
/* NULL is fine. */
void mig_config_label_free(struct mig_config_label *l);

#endif
