/*
 * gpu_request.h - what a job asks for, and what that comes to on a board.
 *
 * Three kinds: N whole cards for one task; N slices of a profile for N tasks, or for one;
 * or a need (memory, and a fraction of a card's compute), again for N tasks,
 * which is met by the smallest thing that is enough. Where possible, all of it
 * is of cards of one kind (the same board); `card` says of which, where that
 * matters (core/gpu/gpu_model_match.h). Time limits are not part
 * of a request: requests that are equal here have the same shape, and a
 * scheduling cycle asks for each shape once.
 */
#ifndef DIVVY_CORE_GPU_GPU_REQUEST_H
#define DIVVY_CORE_GPU_GPU_REQUEST_H

#include "base/text.h"
#include "core/gpu/gpu_model.h"

#define REQUEST_TASKS_MAX 128
#define REQUEST_GPU_TYPE_SIZE 64 /* bytes, with the NUL */
#define PPM 1000000u

enum request_kind {
    REQUEST_NOTHING = 0, /* no GPU: CUDA_VISIBLE_DEVICES is empty */
    REQUEST_GPUS,        /* --gpus N */
    REQUEST_SLICES,      /* --slice PROFILE[:N] */
    REQUEST_BY_SIZE,     /* --gpu-mem SIZE [--gpu-compute FRACTION] */
};

struct request {
    enum request_kind kind;
    uint32_t count; /* cards of one task, or tasks with one slice each; 1 to REQUEST_TASKS_MAX */
    char profile[PROFILE_NAME_SIZE]; /* REQUEST_SLICES, else "" */
    uint64_t mem_bytes;              /* REQUEST_BY_SIZE; 0: no matter */
    uint32_t compute_ppm;            /* REQUEST_BY_SIZE; 0: no matter */
    bool or_7g;                      /* a card's full slice is as good as a whole card */
    bool spread;                     /* tasks on different cards */
    bool together;                   /* REQUEST_SLICES: one task has them all */
    bool exact;                      /* a size slightly above a profile's memory does not take it */
    char gpu[REQUEST_GPU_TYPE_SIZE]; /* a board's name, or several: "a100,h100"; "": any */
};

/* A profile (or the whole card, profile NULL) that is enough for one task. */
struct request_fit {
    const struct profile *profile;
    uint32_t dominant_ppm; /* the larger of its memory and compute part */
    bool rounded;          /* taken although up to REQUEST_SLACK_PERCENT short of the size asked */
};

/* "10G" takes 1g.10gb with its 9.5 GiB: a size this far above still counts as that profile. */
#define REQUEST_SLACK_PERCENT 6

/* -EINVAL with a sentence: fields contradict each other or are out of range. */
int request_check(const struct request *r, struct err *e);

/* Parses "PROFILE[:N]" into kind, profile and count. -EINVAL, -ERANGE. */
int request_parse_slice(const char *s, struct request *r, struct err *e);
/* Parses a fraction "0.25", "25%" or "1/4" into ppm, above 0 and at most 1. */
int request_parse_fraction(const char *s, const char *what, uint32_t *ret_ppm, struct err *e);

/*
 * All ways in which one task of `r` can be met on a card of this board, best
 * first: by dominant share, then by compute, then by profile id, which puts a
 * plain profile before its +me, +gfx and -me forms on every board. With
 * REQUEST_BY_SIZE the whole card is the last resort. Returns the number written
 * to `ret`, at most GPU_MODEL_PROFILES_MAX + 1; 0: this board cannot serve it, or
 * is not one that the request names.
 */
size_t request_fits(const struct request *r, const struct gpu_model *b,
                    struct request_fit ret[GPU_MODEL_PROFILES_MAX + 1]);

/* "2g.20gb", "3 x 1g.10gb", "2 whole cards (a100)", "18.0 GiB", "no GPU". */
void request_add_text(struct text *t, const struct request *r);

bool request_same(const struct request *a, const struct request *b);
uint64_t request_hash(const struct request *r);

/* How many processes it starts; whole cards are one task with all of them. */
uint32_t request_tasks(const struct request *r);

#endif
