/*
 * holder_format.h - text for the holder of a GPU or slice. Internal to gpus_view.c.
 */
#ifndef DIVVY_CLIENT_RENDER_HOLDER_FORMAT_H
#define DIVVY_CLIENT_RENDER_HOLDER_FORMAT_H

#include "client/render/gpus_view.h"

/* From most to least detailed. */
enum holder_detail {
    HOLDER_DETAIL_FULL = 0, /* #57 bob train-7b 41m   pid 8121 python3 (dave) is not a Divvy job */
    HOLDER_DETAIL_TIME,     /* #57 bob 41m */
    HOLDER_DETAIL_USER,     /* #57 bob                pid 8121 */
    HOLDER_DETAIL_MINIMAL,  /* #57                    in use */
};

/*
 * Appends the most detailed form that fits in `wide` columns, or nothing if none fits. Returns
 * false if the result does not identify the owner.
 */
bool holder_format_to_width(struct text *t, const struct inventory *inv,
                            const struct inventory_gpu *c, const struct holder *h,
                            const struct gpus_view_options *options, size_t wide);

#endif
