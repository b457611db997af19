/*
 * gpu_launcher.h - programs that start one training on several GPUs.
 *
 * torchrun, accelerate, deepspeed and mpirun join GPUs by NCCL, which does not
 * join slices of a card. A job that asks for several slices and starts one of
 * these fails after it has waited for all of them; this tells it before.
 *
 *     gpu_launcher_in_argv((char *[]){ "srun", "torchrun", "train.py", NULL })   "torchrun"
 *
 * A script's text tells only so much: a variable's value, or what another file
 * does, is not looked at. Pure.
 */
#ifndef DIVVY_CLIENT_SUBMIT_GPU_LAUNCHER_H
#define DIVVY_CLIENT_SUBMIT_GPU_LAUNCHER_H

#include <stdbool.h>

/* Its name; NULL: the command starts none. */
const char *gpu_launcher_in_argv(char *const *words);
/* The same of a shell script. */
const char *gpu_launcher_in_script(const char *text);

/* "/bin/bash" and the like. */
bool gpu_launcher_is_shell(const char *word);

#endif
