/*
 * suggest.h - what somebody meant who wrote a name that does not exist.
 *
 *     suggest_name("moed_hold", names, count)  ->  "mode_hold"
 */
#ifndef DIVVY_BASE_PARSE_SUGGEST_H
#define DIVVY_BASE_PARSE_SUGGEST_H

#include <stdbool.h>
#include <stddef.h>

/*
 * The name with the fewest letters to change, insert, drop or swap, case not
 * counted; a name that begins as `given` does counts as near, too. NULL when
 * none is near enough to be meant. Names longer than 63 bytes never are.
 */
const char *suggest_name(const char *given, const char *const *names, size_t count);

/* Are they the same but for one letter that was changed, inserted, dropped or swapped? */
bool suggest_is_typo(const char *given, const char *name);

#endif
