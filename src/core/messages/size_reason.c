#include "core/messages/size_reason.h"

/* Each fits on a line of 80 columns, after the row's label. */
static const char *const texts[SIZE_REASONS] = {
    [SIZE_LEAST_MEMORY] = "the smallest idle GPU that fits; --gpu-mem asks for a larger one",
    [SIZE_ANY_GPU] = "any idle GPU; --gpu-mem or --gpu-type asks for a certain size",
    [SIZE_SMALLEST_SLICE] = "the smallest free slice that fits; --gpu-compute asks for more",
    [SIZE_SHARE] = "a share of the requested size; --dedicated avoids sharing",
    [SIZE_UNDIVIDED] = "a whole GPU, as no part of it could serve; --gpu-type picks another",
    [SIZE_OUTSIDE_WORK] = "a whole GPU, as people work outside the queue; --exact enables MIG",
    [SIZE_NO_PART_FREE] = "a whole GPU, as no slice or share was free; --exact waits for one",
    [SIZE_SMALLER_GPU] = "a small GPU, to leave the last large one; --gpu-type picks another",
    [SIZE_WHOLE_GPU] = "a whole GPU, as three were free; --exact gives the smallest slice",
    [SIZE_HALF_GPU] = "half a GPU, as fewer than three were free; --gpus 1 gives more",
    [SIZE_EQUAL_PART] = "at most an equal part among the users; --gpu-compute asks for more",
    [SIZE_HALF_OF_FREE] = "at most half of the free compute; --gpu-compute asks for more",
    [SIZE_NO_LARGER_SLICE] = "no larger slice was available; --gpu-compute waits for one",
};

const char *size_reason_text(enum size_reason reason)
{
    return texts[reason];
}
