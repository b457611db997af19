/*
 * device_node.h - the driver's device nodes, made where they are missing.
 *
 * The kernel module makes none: the setuid program nvidia-modprobe does, when
 * a library of the driver first needs one. A job without new privileges cannot
 * have that done for it, so who starts jobs sees to it before. Which nodes those
 * are says host/grant/grant.h; owner and mode of the cards' nodes come from
 * DRIVER_ROOT/proc/driver/nvidia/params (DeviceFileUID, DeviceFileGID,
 * DeviceFileMode; root's and 0666 where it is not there). A capability is root's
 * and 0444, which is what the driver writes into each `access` file of an instance.
 *
 *     r = driver_node_make(driver_root, &grant.nodes[i], e);
 */
#ifndef DIVVY_HOST_DRIVER_DEVICE_NODE_H
#define DIVVY_HOST_DRIVER_DEVICE_NODE_H

#include "base/err.h"
#include "host/grant/grant.h"

/*
 * Makes the node below `driver_root`. 1: it was made; 0: something of that name
 * was there, whatever it is. It appears whole: nobody sees it without its mode.
 * -EPERM, -EACCES …: it cannot be made here. Nothing is left on failure, but for
 * the folder that it would be in.
 */
int driver_node_make(const char *driver_root, const struct grant_node *node, struct err *e);

#endif
