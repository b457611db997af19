/*
 * oom_message.h - recognizes a failed GPU allocation in a program's output.
 *
 * The driver reports such a failure only to the program, so its message is the only evidence.
 *
 * It knows the errors of CUDA, PyTorch, JAX, TensorFlow, vLLM, CuPy and NCCL, and those of cuBLAS
 * and cuDNN that usually mean the same.
 */
#ifndef DIVVY_CORE_SHARING_OOM_MESSAGE_H
#define DIVVY_CORE_SHARING_OOM_MESSAGE_H

#include <stdbool.h>
#include <stddef.h>

/* How much of the end of the output to search. Launchers and loggers write after the error. */
#define OOM_MESSAGE_TAIL_BYTES 131072

/* True if `line` says that GPU memory ran out. */
bool oom_message_is_certain(const char *line);
/* Also true for errors that often mean it, which is enough for a rerun. Takes any bytes. */
bool oom_message_found(const char *output, size_t len);

#endif
