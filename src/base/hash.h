/*
 * hash.h - 64-bit FNV-1a, a fast non-cryptographic hash.
 *
 * The values are stored in the database and appear in cgroup names and Kubernetes annotations,
 * so the function must never change. To hash several pieces, pass each result to the next call:
 *
 *     uint64_t h = hash_add(HASH_INIT, name, strlen(name));
 *     h = hash_add(h, &size, sizeof size);
 */
#ifndef DIVVY_BASE_HASH_H
#define DIVVY_BASE_HASH_H

#include <stddef.h>
#include <stdint.h>

#define HASH_INIT UINT64_C(0xcbf29ce484222325)

static inline uint64_t hash_add(uint64_t hash, const void *data, size_t len)
{
    for (const unsigned char *byte = data; len; len--)
        hash = (hash ^ *byte++) * UINT64_C(0x100000001b3);
    return hash;
}

/* Adds a whole number in one step. This is not FNV-1a: use it only for keys that stay in memory. */
static inline uint64_t hash_mix(uint64_t hash, uint64_t value)
{
    hash = (hash ^ value) * UINT64_C(0x9e3779b97f4a7c15);
    return hash ^ (hash >> 29);
}

#endif
