/*
 * gpu_model_match.h - which boards does a word mean?
 *
 * People and Slurm's files name cards in many ways: "a100", "A100", "rtx_4090",
 * "h100-80gb", "NVIDIA A100-SXM4-80GB". A word means a board when each of its
 * parts is one of the board's name, the size of its memory, or how it is built
 * in (SXM). Capitals, blanks and signs between parts do not matter; whole parts
 * do: "l40" is not an L40S, and "a100" is every A100.
 *
 * Several words are separated by commas: "a100,h100" means either.
 *
 *     gpu_model_matches(&card->board, "a100");
 *
 * Whoever reads an option of another program (--gres=gpu:a100:2) need not ask
 * here: he puts the word into `card` of the job's request (REQUEST_GPU_TYPE_SIZE),
 * and divvyd refuses one that no card of the machine has, with those that there
 * are. gpu_model_patterns_check says whether it can be such a word at all.
 */
#ifndef DIVVY_CORE_GPU_GPU_MODEL_MATCH_H
#define DIVVY_CORE_GPU_GPU_MODEL_MATCH_H

#include "core/gpu/inventory.h"

#define GPU_MODEL_PATTERNS_MAX 8 /* separated by commas */

/* Is the board meant by one of these words? "" means every board. */
bool gpu_model_matches(const struct gpu_model *b, const char *words);

/* -EINVAL with a sentence that begins with `what`: these cannot name boards. */
int gpu_model_patterns_check(const char *words, const char *what, struct err *e);

/*
 * The boards of a machine that are meant, each once, those with the least memory
 * first. Returns how many there are; at most `max` are written. Borrowed from `inv`.
 */
size_t gpu_models_matching(const struct inventory *inv, const char *words,
                           const struct gpu_model **ret, size_t max);

#endif
