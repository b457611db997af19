/* Fuzzes service files, presets and the JSON form of a spec. */
#include <assert.h>
#include <string.h>

#include "base/strv.h"
#include "client/service/exposed_keys.h"
#include "client/service/service_file.h"
#include "fuzz.h"

static const char preset_text[] = "{commands: [vllm serve], args: {--uds: '{socket}'}, bind: index,"
                                  " env: {A: '{port+1}'}, conflicts: [--port], ready: /health}";

static int parse(const char *text, size_t len, const struct presets *presets,
                 struct service_spec *ret)
{
    AUTO_PTR(yaml_tree_free) struct yaml_tree *tree = NULL;
    AUTO(text) struct text added = TEXT_INIT;
    struct definition_context context = { .presets = presets, .isolated = true };
    struct err e = ERR_INIT;
    int r = yaml_tree_parse("fuzz", text, len, &tree, &e);
    if (r == 0)
        r = service_file_to_spec(tree, "/srv", &context, ret, &added, &e);
    assert(r == 0 || text_starts(e.text, "fuzz"));
    return r;
}

static void add_preset(const char *text, size_t len, struct presets *presets)
{
    AUTO_PTR(yaml_tree_free) struct yaml_tree *tree = NULL;
    if (yaml_tree_parse("preset", text, len, &tree, NULL) == 0)
        (void)presets_add(presets, "vllm", tree, NULL); /* most input is not a preset */
}

static void assert_survives_json(const struct service_spec *spec)
{
    AUTO(service_spec) struct service_spec copy = { 0 };
    service_spec_copy(spec, &copy);
    assert(service_spec_same(spec, &copy) && service_spec_check(&copy, NULL) == 0);
    strv_free(exposed_keys_warnings(spec));
}

static void try_file(const char *text, size_t len)
{
    static const char user[] = "{name: a, command: [vllm, serve, m]}";
    AUTO(presets) struct presets fixed = { .items = NULL }, fuzzed = { .items = NULL };
    AUTO(service_spec) struct service_spec spec = { .replicas = 0 }, again = { .replicas = 0 };
    AUTO(text) struct text exported = TEXT_INIT;
    add_preset(preset_text, strlen(preset_text), &fixed);
    add_preset(text, len, &fuzzed);
    if (fuzzed.count && parse(user, strlen(user), &fuzzed, &spec) == 0)
        assert_survives_json(&spec);
    if (fuzzed.count || parse(text, len, &fixed, &spec) < 0)
        return;
    assert_survives_json(&spec);
    service_file_add_text(&exported, &spec);
    int r = parse(exported.buf, exported.len, &fixed, &again);
    assert(r == 0 && service_spec_same(&spec, &again));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    auto_json json_t *j = NULL;
    AUTO(service_spec) struct service_spec spec = { .replicas = 0 };
    try_file((const char *)data, size);
    if (json_parse((const char *)data, size, "fuzz", &j, NULL) == 0 &&
        service_spec_from_json(j, FIELDS_STRICT, &spec, NULL) == 0)
        assert_survives_json(&spec);
    return 0;
}
