/*
 * mig_config_label.h - applies the MIG layout that the node label nvidia.com/mig.config selects.
 *
 * As with NVIDIA's MIG manager, the label names a layout in a file, and nvidia.com/mig.config.state
 * reports the progress (pending, rebooting, success, failed). divvyd applies the layout to the GPUs
 * of pool kubernetes only. It waits for pods whose slices must be destroyed; other pods keep
 * running.
 *
 * An annotation records which value was applied last, so a restarted plugin does not undo an
 * administrator's later changes. A label that is removed and set again is applied again. A failed
 * layout is also retried at startup and when the file changes.
 */
#ifndef DIVVY_KUBERNETES_DEVICE_PLUGIN_LABELS_MIG_CONFIG_LABEL_H
#define DIVVY_KUBERNETES_DEVICE_PLUGIN_LABELS_MIG_CONFIG_LABEL_H

struct mig_config_label;
struct plugin;

struct mig_config_label *mig_config_label_new(struct plugin *p);
/* Accepts NULL. */
void mig_config_label_free(struct mig_config_label *l);

#endif
