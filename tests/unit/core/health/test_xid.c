#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/health/xid.h"

static void each_is(enum xid_class class, const uint64_t *numbers)
{
    for (; *numbers; numbers++)
        if (xid_find(*numbers)->class != class)
            fail_msg("XID %llu is of class %d, not %d", (unsigned long long)*numbers,
                     xid_find(*numbers)->class, class);
}

/* Expected classes follow the "immediate action" in NVIDIA's catalog. */
static void every_xid_has_its_catalog_class(void **state)
{
    (void)state;
    each_is(XID_NOTE,
            (const uint64_t[]){ 14,  37,  38,  43,  44,  45,  63,  66,  67,  92,  93,  106, 107,
                                108, 121, 137, 141, 152, 153, 154, 157, 160, 161, 162, 0 });
    each_is(XID_PROGRAM,
            (const uint64_t[]){ 8,  11, 13, 25, 31,  32,  39,  40,  41,  60,  68, 69, 70,
                                71, 72, 75, 76, 77,  80,  82,  83,  84,  85,  86, 88, 89,
                                96, 97, 98, 99, 100, 105, 126, 130, 135, 139, 0 });
    each_is(XID_CONTAINED, (const uint64_t[]){ 94, 0 });
    each_is(XID_RESET,
            (const uint64_t[]){ 46,  48,  62,  64,  74,  95,  109, 110, 119, 120, 136, 140, 143,
                                144, 145, 146, 147, 148, 149, 150, 155, 156, 158, 171, 172, 0 });
    each_is(XID_REBOOT, (const uint64_t[]){ 79, 0 });
    each_is(XID_INVESTIGATE,
            (const uint64_t[]){ 1,   7,   9,   10,  12,  15,  24,  26,  30,  33,  36, 42,  47,
                                49,  54,  55,  61,  65,  73,  78,  81,  87,  90,  91, 111, 118,
                                122, 125, 138, 142, 151, 159, 163, 170, 173, 999, 0 });
}

static void known_xids_have_descriptions(void **state)
{
    (void)state;
    assert_string_equal(xid_find(79)->description, "GPU has fallen off the bus");
    assert_string_equal(xid_find(31)->description, "GPU memory page fault");
    assert_string_equal(xid_find(4711)->description, "");
}

static void some_xids_are_confined_to_a_slice(void **state)
{
    (void)state;
    assert_true(xid_find(109)->confined_to_slice);
    assert_false(xid_find(95)->confined_to_slice);
    assert_false(xid_find(79)->confined_to_slice);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_xid_has_its_catalog_class),
        cmocka_unit_test(known_xids_have_descriptions),
        cmocka_unit_test(some_xids_are_confined_to_a_slice),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
