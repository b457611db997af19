/* Fuzzes GPU model files: any accepted model must survive a JSON round trip. */
#include <assert.h>

#include "base/cleanup.h"
#include "config/gpu_model_file.h"
#include "fuzz.h"
#include "core/proto/gpu_model_json.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct err e = ERR_INIT;
    struct gpu_model b = { 0 };
    if (gpu_model_parse("board.yaml", (const char *)data, size, &b, &e) < 0) {
        assert(e.text[0]);
        return 0;
    }
    AUTO_PTR(json_decref) json_t *json = gpu_model_to_json(&b);
    struct gpu_model again = { 0 };
    assert(gpu_model_from_json(json, &again, &e) == 0);
    assert(again.profile_count == b.profile_count);
    return 0;
}
