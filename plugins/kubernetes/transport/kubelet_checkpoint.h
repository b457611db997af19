/*
 * kubelet_checkpoint.h - devices that the kubelet has allocated but omits from its PodResources
 * list: those of init containers and, with older kubelets, of sidecars. A kubelet that has just
 * restarted omits all devices, until it has learned of its pods.
 *
 * The kubelet's checkpoint file lists them by pod UID, so nothing is lost when the plugin restarts.
 * The file also keeps pods that have ended. The API server identifies those, and is watched only
 * while there is such an entry; without it, the pod's directory under the kubelet's root decides.
 * When in doubt, a device is held. It is held until the pod ends: the kubelet and the scheduler
 * count it for that long, and init containers run again when the pod's sandbox restarts.
 */
#ifndef DIVVY_KUBERNETES_TRANSPORT_KUBELET_CHECKPOINT_H
#define DIVVY_KUBERNETES_TRANSPORT_KUBELET_CHECKPOINT_H

struct apiserver;
struct pods;
struct kubelet_checkpoint;

/* All members are borrowed. */
struct kubelet_checkpoint_user {
    const char *kubelet, *device_plugins; /* the kubelet's directories */
    struct apiserver *api;                /* NULL: no access to the API server */
    const char *node;
    void (*changed)(void *arg); /* the API server has reported on the pod of an unlisted device */
    void *arg;
};

struct kubelet_checkpoint *kubelet_checkpoint_new(const struct kubelet_checkpoint_user *user);
/* Accepts NULL. */
void kubelet_checkpoint_free(struct kubelet_checkpoint *u);

/* Reads the checkpoint. Call it before requesting the list, so that no entry is newer than that. */
void kubelet_checkpoint_read(struct kubelet_checkpoint *u);
/* 1 if an Allocate response that the kubelet has stored contains `word`, 0 if none; -ENODATA. */
int kubelet_checkpoint_responses_contain(const struct kubelet_checkpoint *u, const char *word);
/* Adds the devices that the kubelet's list omits. */
void kubelet_checkpoint_add_unlisted(struct kubelet_checkpoint *u, struct pods *pods);

#endif
