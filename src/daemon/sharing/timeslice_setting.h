/*
 * timeslice_setting.h - applies the `timeslice` setting of shared GPUs.
 *
 * NVML has no public call for it, so nvidia-smi sets it and then reads it back, in the background.
 * The driver forgets the value when it is reloaded, so it is set again after a reload, after a GPU
 * was reset or unavailable, and every ten minutes. nvidia-smi fails while another GPU is lost.
 *
 * RUN/timeslice/UUID exists while the value may be Divvy's. Only then is it reset to the default,
 * so a value that an administrator set with nvidia-smi is left alone. Both vanish at a reboot.
 */
#ifndef DIVVY_DAEMON_SHARING_TIMESLICE_SETTING_H
#define DIVVY_DAEMON_SHARING_TIMESLICE_SETTING_H

struct config_warnings;
struct daemon;
struct inventory_gpu;

void timeslices_open(struct daemon *d);
void timeslices_close(struct daemon *d);

/* With each snapshot: starts the changes that are due. */
void timeslices_snapshot(struct daemon *d);
/* Requests a snapshot, after which every value is set again. */
void timeslices_reapply(struct daemon *d);
/* Sets `timeslice`. */
void timeslices_mark(const struct daemon *d, struct inventory_gpu *c);
void timeslices_add_warnings(const struct daemon *d, struct config_warnings *ret);

#endif
