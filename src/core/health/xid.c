#include "core/health/xid.h"

#include <stddef.h>

#include "base/macros.h"

/* XIDs that are not listed have the class XID_INVESTIGATE. */
static const struct xid list[] = {
    { 8, 8, XID_PROGRAM, .description = "GPU stopped processing" },
    { 11, 11, XID_PROGRAM, .description = "invalid or corrupted push buffer" },
    { 13, 13, XID_PROGRAM, .description = "graphics engine exception" },
    { 14, 14, XID_NOTE, .description = "" },
    { 25, 25, XID_PROGRAM, .description = "" },
    { 31, 31, XID_PROGRAM, .description = "GPU memory page fault" },
    { 32, 32, XID_PROGRAM, .description = "invalid or corrupted push buffer stream" },
    { 37, 37, XID_NOTE, .description = "" },
    { 38, 38, XID_NOTE, .description = "driver firmware error" },
    { 39, 41, XID_PROGRAM, .description = "" },
    { 43, 43, XID_NOTE, .description = "GPU stopped processing" },
    { 44, 44, XID_NOTE, .description = "" },
    { 45, 45, XID_NOTE, .description = "clean-up after an earlier error" },
    { 46, 46, XID_RESET, true, true, "GPU stopped processing" },
    { 48, 48, XID_RESET, true, true, "double-bit ECC error" },
    { 54, 54, XID_INVESTIGATE, false, true, "auxiliary power is not connected" },
    { 60, 60, XID_PROGRAM, .description = "" },
    { 61, 61, XID_INVESTIGATE, false, true, "breakpoint of the internal micro-controller" },
    { 62, 62, XID_RESET, false, true, "internal micro-controller halt" },
    { 63, 63, XID_NOTE, .description = "a row of memory is to be replaced" },
    { 64, 64, XID_RESET, false, true, "a row of memory could not be replaced" },
    { 66, 67, XID_NOTE, .description = "" },
    { 68, 68, XID_PROGRAM, .description = "video decoder exception" },
    { 69, 69, XID_PROGRAM, .description = "graphics engine class error" },
    { 70, 72, XID_PROGRAM, .description = "" },
    { 74, 74, XID_RESET, false, true, "NVLink error" },
    { 75, 77, XID_PROGRAM, .description = "" },
    { 78, 78, XID_INVESTIGATE, .description = "vGPU start error" },
    { 79, 79, XID_REBOOT, false, true, "GPU has fallen off the bus" },
    { 80, 80, XID_PROGRAM, .description = "" },
    { 82, 86, XID_PROGRAM, .description = "" },
    { 88, 89, XID_PROGRAM, .description = "" },
    { 92, 92, XID_NOTE, .description = "many single-bit ECC errors" },
    { 93, 93, XID_NOTE, .description = "" },
    { 94, 94, XID_CONTAINED, true, true, "contained ECC error" },
    { 95, 95, XID_RESET, false, true, "uncontained ECC error" },
    { 96, 105, XID_PROGRAM, .description = "" },
    { 106, 108, XID_NOTE, .description = "" },
    { 109, 109, XID_RESET, true, true, "context switch timeout" },
    { 110, 110, XID_RESET, false, true, "security fault" },
    { 119, 119, XID_RESET, false, true, "the GPU's system processor does not answer" },
    { 120, 120, XID_RESET, false, true, "error of the GPU's system processor" },
    { 121, 121, XID_NOTE, .description = "C2C link error" },
    { 126, 135, XID_PROGRAM, .description = "" },
    { 136, 136, XID_RESET, false, true, "link training failed" },
    { 137, 137, XID_NOTE, .description = "NVLink privilege error" },
    { 139, 139, XID_PROGRAM, .description = "" },
    { 140, 140, XID_RESET, false, true, "unrecovered ECC error" },
    { 141, 141, XID_NOTE, .description = "" },
    { 143, 143, XID_RESET, false, true, "GPU initialization error" },
    { 144, 150, XID_RESET, false, true, "NVLink error" },
    { 151, 151, XID_INVESTIGATE, .description = "key rotation error" },
    { 152, 153, XID_NOTE, .description = "" },
    { 154, 154, XID_NOTE, .description = "the driver asks for something else than before" },
    { 155, 155, XID_RESET, false, true, "NVLink error" },
    { 156, 156, XID_RESET, false, true, "a resource was retired" },
    { 157, 157, XID_NOTE, .description = "" },
    { 158, 158, XID_RESET, false, true, "fatal timeout" },
    { 159, 159, XID_INVESTIGATE, .description = "" },
    { 160, 162, XID_NOTE, .description = "" },
    { 171, 171, XID_RESET, true, true, "uncorrectable error in the GPU's memory" },
    { 172, 172, XID_RESET, true, true, "uncorrectable error inside the GPU" },
};

const struct xid *xid_find(uint64_t number)
{
    static const struct xid unknown = { .class = XID_INVESTIGATE, .description = "" };
    for (size_t i = 0; i < ARRAY_LEN(list); i++)
        if (number >= list[i].first && number <= list[i].last)
            return &list[i];
    return &unknown;
}
