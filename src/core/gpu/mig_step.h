/*
 * mig_step.h - one MIG or vGPU operation on a GPU, and its inverse.
 *
 * A step names an exact placement (profile and first memory unit), never "the next free one", so it
 * means the same when read from the journal after a crash. core/plan creates steps; the driver
 * layer executes them.
 *
 * Besides the GPU, each kind uses these fields:
 *
 *     MIG_ON, MIG_OFF, RESET   was_on, was_pending
 *     MIG_STORE                was_pending: the pending mode to set
 *     GI_CREATE, GI_DESTROY    profile_id, profile, start, units, gi
 *     CI_CREATE, CI_DESTROY    those, and ci_profile_id, ci_start, ci_slices, ci, uuid
 *     VGPU                     vgpu
 */
#ifndef DIVVY_CORE_GPU_MIG_STEP_H
#define DIVVY_CORE_GPU_MIG_STEP_H

#include <jansson.h>

#include "core/gpu/inventory.h"
#include "core/vgpu/vgpu_step.h"

enum mig_step_kind {
    STEP_MIG_ON = 0,
    STEP_MIG_OFF,
    STEP_MIG_STORE, /* sets only the pending mode, without a reset */
    STEP_RESET,     /* only if the mode would otherwise stay pending */
    STEP_CI_DESTROY,
    STEP_GI_DESTROY,
    STEP_GI_CREATE,
    STEP_CI_CREATE,
    STEP_VGPU,
};
#define MIG_STEP_KINDS 9

struct mig_step {
    enum mig_step_kind kind;
    char gpu_uuid[GPU_UUID_SIZE];
    uint32_t ordinal; /* for messages */
    uint32_t profile_id;
    char profile[PROFILE_NAME_SIZE];
    uint32_t start, units; /* memory units; they identify the GPU instance across steps */
    uint32_t gi; /* destroy: the expected ID. Create: NOT_AN_INSTANCE, then the new ID once done */
    uint32_t ci_profile_id;
    uint32_t ci_start, ci_slices; /* create: ci_slices 0 means all of the GPU instance */
    uint32_t ci;                  /* like gi */
    char uuid[GPU_UUID_SIZE];     /* CI create: the MIG UUID, once done */
    bool was_on, was_pending;     /* current and pending MIG mode when the step was planned */
    struct vgpu_step vgpu;
};

/* Initialises every field: gi and ci to NOT_AN_INSTANCE, the rest from the GPU or to zero. */
void mig_step_init(struct mig_step *s, enum mig_step_kind kind, const struct gpu *c);

#define MIG_STEP_REVERSE_MAX 2

/*
 * Stores the steps that undo `s`, in execution order, and returns their number. `s` must have been
 * executed (gi and ci are set); `only_stored` means that a mode change is still pending because its
 * reset did not happen. A destroyed instance is recreated at the same position. A reset cannot be
 * undone. If the GPU's pending mode differed from its current mode, both are restored, and the
 * pending one is not activated by a reset.
 */
size_t mig_step_reverse(const struct mig_step *s, bool only_stored,
                        struct mig_step ret[MIG_STEP_REVERSE_MAX]);

/* True for STEP_MIG_ON and STEP_MIG_OFF. */
bool mig_step_changes_mode(const struct mig_step *s);
/* A reset, or any write of the MIG mode: the driver may activate even a pending one at once. */
bool mig_step_may_reset(const struct mig_step *s);

/* Appends "create gpu0/2g.20gb@4", "turn MIG on for gpu0" and so on, for journals and logs. */
void mig_step_add_text(struct text *t, const struct mig_step *s);
/* New reference. */
json_t *mig_step_to_json(const struct mig_step *s);
/* Ignores unknown keys, so that journals of other versions can be read. -EINVAL. */
int mig_step_from_json(json_t *j, struct mig_step *ret, struct err *e);

#endif
