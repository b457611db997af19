/* Fuzzes the JSON readers: any accepted value must survive a round trip. */
#include <assert.h>

#include "fuzz.h"
#include "base/text.h"
#include "core/proto/gpu_model_json.h"
#include "core/proto/gpu_json.h"
#include "core/job/job_json.h"

/*
 * `take_first` is the input after one round trip, and `take_second` after two. Takes both
 * references.
 */
static void assert_settled(json_t *take_first, json_t *take_second)
{
    assert(json_equal(take_first, take_second));
    char *s = json_dumps(take_first, JSON_COMPACT);
    assert(s);
    free(s);
    json_decref(take_first);
    json_decref(take_second);
}

/* Defines a round-trip check with NAME_from_json() and NAME_to_json(); `done` releases a value. */
#define TRY(name, type, done)                                                                      \
    static void try_##name(json_t *j)                                                              \
    {                                                                                              \
        struct err e = ERR_INIT;                                                                   \
        struct type *a = mem_new(sizeof *a);                                                       \
        struct type *b = mem_new(sizeof *b);                                                       \
        if (name##_from_json(j, a, &e) == 0) {                                                     \
            json_t *first = name##_to_json(a);                                                     \
            assert(name##_from_json(first, b, &e) == 0);                                           \
            assert_settled(first, name##_to_json(b));                                              \
            done(a);                                                                               \
            done(b);                                                                               \
        } else {                                                                                   \
            assert(e.code < 0 && e.text[0] && text_is_printable(e.text));                          \
        }                                                                                          \
        free(a);                                                                                   \
        free(b);                                                                                   \
    }                                                                                              \
    struct name##_needs_a_semicolon

static void nothing_to_end(const void *p)
{
    (void)p;
}

TRY(gpu_model, gpu_model, nothing_to_end);
TRY(gpu, gpu, gpu_done);
TRY(inventory, inventory, inventory_done);
TRY(request, request, nothing_to_end);
TRY(placement, placement, placement_done);
TRY(exit, job_exit, nothing_to_end);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct err e = ERR_INIT;
    json_t *j = NULL;
    if (json_parse((const char *)data, size, "input", &j, &e) < 0) {
        assert(e.text[0] && text_is_printable(e.text));
        return 0;
    }
    try_gpu_model(j);
    try_gpu(j);
    try_inventory(j);
    try_request(j);
    try_placement(j);
    try_exit(j);
    json_decref(j);
    return 0;
}
