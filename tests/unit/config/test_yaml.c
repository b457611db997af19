#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "base/text.h"
#include "config/yaml.h"

static int parse(const char *text, struct yaml_tree **t, struct err *e)
{
    return yaml_tree_parse("f.yaml", text, strlen(text), t, e);
}

/* Parses invalid input and compares the whole error message with `expected`. */
static void refused(const char *text, const char *expected)
{
    AUTO_PTR(yaml_tree_free) struct yaml_tree *t = NULL;
    struct err e = ERR_INIT;
    assert_true(parse(text, &t, &e) < 0);
    assert_null(t);
    assert_string_equal(e.text, expected);
}

static void a_tree_keeps_order_kinds_and_positions(void **state)
{
    (void)state;
    AUTO_PTR(yaml_tree_free) struct yaml_tree *t = NULL;
    assert_int_equal(parse("a: 1\nlist: [x, \"y\"]\nmap:\n  deep: {k: v}\n", &t, NULL), 0);
    assert_int_equal(t->root->kind, YAML_IS_MAP);
    assert_int_equal(t->root->count, 3);
    const struct yaml_node *list = yaml_node_get(t->root, "list");
    assert_int_equal(list->kind, YAML_IS_LIST);
    assert_int_equal(list->line, 2);
    assert_int_equal(list->column, 7);
    assert_int_equal(list->key_column, 1);
    assert_string_equal(list->first->text, "x");
    assert_false(list->first->quoted);
    assert_true(list->last->quoted);
    const struct yaml_node *deep = yaml_node_get(yaml_node_get(t->root, "map"), "deep");
    assert_int_equal(deep->key_line, 4);
    assert_string_equal(yaml_node_get(deep, "k")->text, "v");
    assert_null(yaml_node_get(deep, "nothing"));
}

static void an_empty_file_is_an_empty_map(void **state)
{
    (void)state;
    const char *const texts[] = { "", "# only a comment\n", "---\n", "~\n" };
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        AUTO_PTR(yaml_tree_free) struct yaml_tree *t = NULL;
        assert_int_equal(parse(texts[i], &t, NULL), 0);
        assert_int_equal(t->root->kind, YAML_IS_MAP);
        assert_int_equal(t->root->count, 0);
    }
}

static void unsupported_yaml_is_rejected_with_its_position(void **state)
{
    (void)state;
    refused("a: 1\nb: 2\na: 3\n", "f.yaml:3:1: a is already in line 1; write it once");
    refused("a: 1\nb: *x\n",
            "f.yaml:2:4: the alias *x is undefined: there is no anchor &x above it");
    refused("a: &x [*x]\n", "f.yaml:1:8: the alias *x refers to a node that contains it");
    refused("a: {<<: 1}\n", "f.yaml:1:9: << takes a map, as in <<: *name, not a word");
    refused("a: 1\nb:\xc2\xa0 2\nc: 3\n",
            "f.yaml:2:3: found a no-break space (U+00A0); retype it as a normal space");
    refused("- a:\xc2\xa0 2\n  c: 3\n",
            "f.yaml:1:5: found a no-break space (U+00A0); retype it as a normal space");
    refused("```yaml\na: 1\n```\n",
            "f.yaml:1:1: a line that begins with ` was copied along with the file; delete it");
    refused("a: !!int 1\n", "f.yaml:1:4: tags (tag:yaml.org,2002:int) are not supported");
    refused("a: 1\n---\nb: 1\n", "f.yaml:2:1: a second document begins here; only one is allowed");
    refused("? [a]\n: 1\n", "f.yaml:1:3: a key must be a word, not a list");
    refused("a: \"x\\0y\"\n", "f.yaml:1:4: a NUL byte is not allowed in a string");
    refused("a: [1, 2\nb: 3\n",
            "f.yaml:2:2: not YAML: did not find expected ',' or ']', while parsing a flow sequence "
            "(begun in line 1)");
}

static void aliases_are_expanded(void **state)
{
    (void)state;
    AUTO_PTR(yaml_tree_free) struct yaml_tree *t = NULL;
    assert_int_equal(parse("a: &x {n: 1, m: &y [2, 3]}\nb: *x\nc: *y\n"
                           "d:\n  n: 7\n  <<: *x\ne: {<<: [{k: v}, *x]}\n",
                           &t, NULL),
                     0);
    const struct yaml_node *b = yaml_node_get(t->root, "b");
    assert_int_equal(b->line, 2);
    assert_int_equal(b->count, 2);
    assert_string_equal(yaml_node_get(b, "m")->last->text, "3");
    assert_int_equal(yaml_node_get(t->root, "c")->count, 2);
    const struct yaml_node *d = yaml_node_get(t->root, "d");
    assert_int_equal(d->count, 2);
    assert_string_equal(yaml_node_get(d, "n")->text, "7"); /* its own keys override merged ones */
    assert_string_equal(yaml_node_get(d, "m")->first->text, "2");
    assert_int_equal(yaml_node_get(t->root, "e")->count, 3);
}

/* A few lines of aliases can expand to a tree of any size. */
static void aliases_count_in_full(void **state)
{
    (void)state;
    AUTO(text) struct text t = TEXT_INIT;
    text_add(&t, "a0: &a0 [x, x, x, x, x, x, x, x, x, x]\n");
    for (int i = 1; i < 9; i++) {
        text_addf(&t, "a%d: &a%d [", i, i);
        for (int k = 0; k < 10; k++)
            text_addf(&t, "%s*a%d", k ? ", " : "", i - 1);
        text_add(&t, "]\n");
    }
    refused(t.buf, "f.yaml:5:10: more than 20000 entries in one file after expanding aliases");
    text_clear(&t);
    text_add(&t, "a0: &a0 [x]\n");
    for (int i = 1; i < 40; i++)
        text_addf(&t, "a%d: &a%d [*a%d]\n", i, i, i - 1);
    refused(t.buf, "f.yaml:32:12: nested deeper than 32 levels");
}

static void an_embedded_file_keeps_its_positions(void **state)
{
    (void)state;
    AUTO_PTR(yaml_tree_free) struct yaml_tree *t = NULL, *in = NULL, *quoted = NULL;
    assert_int_equal(parse("data:\n  a: |\n    # first\n\n    k: v\n  b: 'x: 1'\n", &t, NULL), 0);
    const struct yaml_node *data = yaml_node_get(t->root, "data");
    assert_int_equal(yaml_tree_parse_embedded(data->first, &in, NULL), 0);
    assert_int_equal(in->root->count, 1);
    assert_int_equal(in->root->first->key_line, 5);
    assert_int_equal(in->root->first->key_column, 5);
    assert_int_equal(yaml_tree_parse_embedded(data->last, &quoted, NULL), 0);
    assert_string_equal(quoted->file, "f.yaml: b");
}

static void size_limits_are_enforced(void **state)
{
    (void)state;
    AUTO(text) struct text deep = TEXT_INIT;
    for (int i = 0; i < 32; i++)
        text_add(&deep, "[");
    AUTO_PTR(yaml_tree_free) struct yaml_tree *t = NULL;
    struct err e = ERR_INIT;
    AUTO(text) struct text closed = TEXT_INIT;
    text_add(&closed, deep.buf);
    for (int i = 0; i < 32; i++)
        text_add(&closed, "]");
    assert_int_equal(parse(closed.buf, &t, &e), 0);
    text_add(&deep, "[");
    refused(deep.buf, "f.yaml:1:33: nested deeper than 32 levels");

    AUTO(text) struct text many = TEXT_INIT;
    for (unsigned i = 0; i < YAML_NODES_MAX; i++)
        text_add(&many, "- x\n");
    refused(many.buf, "f.yaml:20000:3: more than 20000 entries in one file");

    auto_free char *big = mem_new(YAML_BYTES_MAX + 1);
    AUTO_PTR(yaml_tree_free) struct yaml_tree *none = NULL;
    assert_int_equal(yaml_tree_parse("f.yaml", big, YAML_BYTES_MAX + 1, &none, &e), -EFBIG);
    assert_string_equal(e.text, "f.yaml: larger than 1024 KiB");
}

static const char values[] = "n: 42\nhex: 0x20B2\nyes: on\nsize: 1.5G\ntime: 10m\nx: 0.5\n"
                             "empty:\nword: 'null'\nbadhex: 0xZZ\nneg: -1\nlist: [1]\n";

static void values_are_read_with_their_units(void **state)
{
    (void)state;
    AUTO_PTR(yaml_tree_free) struct yaml_tree *t = NULL;
    assert_int_equal(parse(values, &t, NULL), 0);
    uint64_t n;
    assert_int_equal(yaml_node_u64(yaml_node_get(t->root, "n"), 0, 100, &n, NULL), 0);
    assert_int_equal(n, 42);
    assert_int_equal(yaml_node_u64(yaml_node_get(t->root, "hex"), 0, 0xffff, &n, NULL), 0);
    assert_int_equal(n, 0x20b2);
    bool yes = false;
    assert_int_equal(yaml_node_bool(yaml_node_get(t->root, "yes"), &yes, NULL), 0);
    assert_true(yes);
    assert_int_equal(yaml_node_size(yaml_node_get(t->root, "size"), &n, NULL), 0);
    assert_int_equal(n, 1610612736);
    int64_t us;
    assert_int_equal(yaml_node_duration(yaml_node_get(t->root, "time"), &us, NULL), 0);
    assert_int_equal(us, 600000000);
    double x;
    assert_int_equal(yaml_node_double(yaml_node_get(t->root, "x"), 0, 1, &x, NULL), 0);
    assert_true(x > 0.49 && x < 0.51);
    const char *word;
    assert_int_equal(yaml_node_text(yaml_node_get(t->root, "word"), &word, NULL), 0);
    assert_string_equal(word, "null");
    assert_true(yaml_node_is_null(yaml_node_get(t->root, "empty")));
}

static void bad_values_name_key_and_position(void **state)
{
    (void)state;
    AUTO_PTR(yaml_tree_free) struct yaml_tree *t = NULL;
    assert_int_equal(parse(values, &t, NULL), 0);
    uint64_t n;
    struct err e = ERR_INIT;
    assert_int_equal(yaml_node_u64(yaml_node_get(t->root, "badhex"), 0, 9, &n, &e), -EINVAL);
    assert_string_equal(e.text, "f.yaml:9:9: badhex: \"0xZZ\" is not a hexadecimal number");
    assert_int_equal(yaml_node_u64(yaml_node_get(t->root, "neg"), 0, 9, &n, &e), -EINVAL);
    assert_true(text_starts(e.text, "f.yaml:10:6: neg: '-1' is not a whole number"));
    assert_int_equal(yaml_node_u64(yaml_node_get(t->root, "list"), 0, 9, &n, &e), -EINVAL);
    assert_string_equal(e.text, "f.yaml:11:7: list must be a word, not a list");
    bool b;
    assert_int_equal(yaml_node_bool(yaml_node_get(t->root, "n"), &b, &e), -EINVAL);
    assert_string_equal(e.text, "f.yaml:1:4: n: \"42\" is neither true nor false");
    const char *word;
    assert_int_equal(yaml_node_text(yaml_node_get(t->root, "empty"), &word, &e), -EINVAL);
    assert_string_equal(e.text, "f.yaml:7:7: empty has no value");
}

static void a_missing_file_is_enoent(void **state)
{
    (void)state;
    AUTO_PTR(yaml_tree_free) struct yaml_tree *t = NULL;
    assert_int_equal(yaml_tree_read("/nonexistent/divvy.yaml", &t, NULL), -ENOENT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_tree_keeps_order_kinds_and_positions),
        cmocka_unit_test(an_empty_file_is_an_empty_map),
        cmocka_unit_test(unsupported_yaml_is_rejected_with_its_position),
        cmocka_unit_test(aliases_are_expanded),
        cmocka_unit_test(aliases_count_in_full),
        cmocka_unit_test(an_embedded_file_keeps_its_positions),
        cmocka_unit_test(size_limits_are_enforced),
        cmocka_unit_test(values_are_read_with_their_units),
        cmocka_unit_test(bad_values_name_key_and_position),
        cmocka_unit_test(a_missing_file_is_enoent),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
