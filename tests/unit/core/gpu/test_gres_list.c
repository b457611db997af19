/* core/gpu/gres_list.h: the spellings of job options, node definitions and accounting. */
#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/cleanup.h"
#include "base/text.h"
#include "core/gpu/gres_list.h"

/* `expected` has "NAME|TYPE|COUNT " for each entry. */
static void expect(const char *list, const char *expected)
{
    AUTO(text) struct text t = TEXT_INIT;
    struct gres_entry g;
    while (gres_next(&list, &g))
        text_addf(&t, "%.*s|%.*s|%" PRIu64 "%s ", gres_span_len(g.name), g.name.s,
                  gres_span_len(g.type), g.type.s, g.count, g.no_consume ? "|no_consume" : "");
    assert_string_equal(t.buf, expected);
}

static void test_job_options(void **state)
{
    (void)state;
    expect("gpu,gpu:2,gpu:a100,GPU:3090:2", "gpu||1 gpu||2 gpu|a100|1 GPU|3090|2 ");
    expect(",gpu:1g.10gb:0,, tmpdisk:10", "gpu|1g.10gb|0 tmpdisk||10 ");
    expect("", "");
}

static void test_node_definitions(void **state)
{
    (void)state;
    expect("gpu:a100:4(S:0,1),mps:400", "gpu|a100|4 mps||400 ");
    expect("bandwidth:lustre:no_consume:4K", "bandwidth|lustre|4096|no_consume ");
    expect("disk:99999999P", "disk||18446744073709551615 ");
}

static void test_accounting(void **state)
{
    (void)state;
    expect("cpu=8,gres/gpu:a100=2,gres:gpu:3,mem=1M", "cpu||8 gpu|a100|2 gpu||3 mem||1048576 ");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_job_options),
        cmocka_unit_test(test_node_definitions),
        cmocka_unit_test(test_accounting),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
