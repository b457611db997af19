#include "core/gpu/unified_memory.h"

#include <ctype.h>
#include <string.h>

bool board_is_unified(const struct board *b)
{
    const char *at = strstr(b->name, "GB10");
    return at && !isdigit((unsigned char)at[strlen("GB10")]); /* GB100 is the B200's chip */
}

uint64_t unified_budget_bytes(const struct inventory *inv)
{
    for (size_t i = 0; i < inv->card_count; i++)
        if (board_is_unified(&inv->cards[i].card.board))
            return inv->cards[i].card.board.mem_bytes;
    return 0;
}
