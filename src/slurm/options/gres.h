/*
 * gres.h - what Slurm's words ask for of GPUs.
 *
 * A script names GPUs in many ways: --gres=gpu:a100:2, --gpus=2,
 * --gpus-per-task=1g.10gb:1, --tres-per-task=gres/gpu:1, several of them at
 * once. Each is read into a struct gres_request, and gres_combine makes one of all.
 * Whatever sounds like a GPU is understood or refused with the line to write:
 * a job never runs without the GPU that it asked for. Other things of a list
 * (tmpdisk, lscratch) are handed back by name.
 *
 *     struct gres_request a = { .line = 3, .option = "gres" };
 *     gres_parse("gpu:a100_1g.10gb:2,lscratch:20", GRES_LIST, &a, &others, e);
 *     // a.profile "1g.10gb", a.card "a100", a.count 2; others "lscratch:20"
 *
 * Pure.
 */
#ifndef DIVVY_SLURM_OPTIONS_GRES_H
#define DIVVY_SLURM_OPTIONS_GRES_H

#include <stdbool.h>
#include <stdint.h>

#include "base/text.h"

#define GRES_TOKEN_MAX 64

enum gres_syntax {
    GRES_LIST,  /* "gpu:2,tmpdisk:10": names, then types and counts */
    GRES_COUNT, /* "2", "a100:2": it is said already that these are GPUs */
};

struct gres_request {
    unsigned line;      /* where it stood */
    const char *option; /* "gres"; borrowed */
    bool per_task;
    bool per_socket;              /* whoever reads it knows how many there are */
    uint32_t count;               /* 0: no GPU */
    char profile[GRES_TOKEN_MAX]; /* of the slice; "": whole cards */
    char gpu[GRES_TOKEN_MAX];     /* the kind of card; "": not said */
};

/*
 * Fills count, profile and card of `ret`, and adds to `others` what is no GPU.
 * -EINVAL with a sentence that says what to write: shard, mps, a slice without
 * its profile, two kinds of GPU, and what cannot be read.
 */
int gres_parse(const char *words, enum gres_syntax form, struct gres_request *ret,
               struct text *others, struct err *e);

/*
 * One of all `n` asks, for the whole job. *tasks is how many processes the
 * script wants (0: not said); it is set where GPUs for each and GPUs for all tell it.
 * -EINVAL, and *ret_line, where two lines contradict each other.
 */
int gres_combine(const struct gres_request *asks, size_t n, uint32_t *tasks,
                 struct gres_request *ret, unsigned *ret_line, struct err *e);

/* Does a word sound like a GPU ("gpu", "GPU_a100", "mig-1g.10gb", "h100")? */
bool gres_is_gpu(const char *word, size_t len);
/* Is one of a list written as --gres takes a GPU or a part of one: "gpu:1", "cpu=4,gres/gpu"? */
bool gres_requests_gpu(const char *words);

#endif
