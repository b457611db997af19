/* Fuzzes dcgm-exporter's counters file. */
#include <assert.h>

#include "base/cleanup.h"
#include "fuzz.h"
#include "core/metrics/dcgm_counters.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    AUTO(text) struct text text = TEXT_INIT;
    AUTO(dcgm_counters) struct dcgm_counters c = { .list = NULL };
    struct err e = ERR_INIT;
    text_addn(&text, data, size);
    if (dcgm_counters_parse("counters.csv", text.buf, &c, &e) < 0)
        assert(e.text[0] && !c.count);
    for (size_t i = 0; i < c.count; i++)
        assert(metrics_is_name(c.list[i].name));
    return 0;
}
