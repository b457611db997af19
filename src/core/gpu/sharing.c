#include "core/gpu/sharing.h"

#include "core/gpu/gpu_model_match.h"

#define LEAST_SPARE (UINT64_C(256) << 20)

uint64_t sharing_room(const struct card *c)
{
    uint64_t total = c->board.mem_bytes, kept = c->board.reserved_bytes;
    (void)meters_get(&c->meters, METER_MEM_RESERVED_BYTES, &kept); /* else as the board says */
    uint64_t spare = total / 50 > LEAST_SPARE ? total / 50 : LEAST_SPARE;
    return total > kept + spare ? total - kept - spare : 0;
}

bool sharing_gives(const struct inventory_card *c, const struct request *r)
{
    return c->mode == MODE_SHARED && r->kind == REQUEST_NEED && r->mem_bytes && !r->compute_ppm &&
           board_means(&c->card.board, r->card) && r->mem_bytes <= sharing_room(&c->card);
}

const char *sharing_word(bool memory_held)
{
    return memory_held ? "shared, memory held" : "shared, cooperative";
}
