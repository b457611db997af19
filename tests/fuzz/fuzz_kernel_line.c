/* Fuzzes kernel log records, which other modules and programs can also write. */
#include <assert.h>
#include <string.h>

#include "base/cleanup.h"
#include "host/driver/kernel_log_parse.h"
#include "fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    auto_free char *line = mem_new(size + 1);
    memcpy(line, data, size);
    struct driver_event ev, again;
    uint64_t number = 0;
    if (!kernel_line_fault(line, &ev))
        return 0;
    assert(kernel_line_sequence(line, &number));
    assert(ev.xid && ev.pid >= 0 && strlen(ev.bus_id) == strlen("00000000:07:00.0"));
    auto_free char *same = text_fmt("4,1,1,-;NVRM: Xid (PCI:%s): 1, x", ev.bus_id);
    assert(kernel_line_fault(same, &again));
    assert(strcmp(again.bus_id, ev.bus_id) == 0);
    return 0;
}
