#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include <errno.h>

#include "base/parse/json_table.h"
#include "base/strv.h"
#include "base/text.h"

enum color { RED, GREEN, OTHER };

struct point {
    int32_t x;
    char label[4];
};

struct shape {
    char name[8];
    enum color color;
    uint32_t minor;
    uint64_t bytes;
    bool filled;
    unsigned known;
    uint16_t total, used;
    char *note;
    char **tags;
    struct point origin;
    struct point *points;
    size_t count, alloc;
    uint8_t digits[2];
    uint32_t digit_count;
};

#define SHAPE(member) JSON_AT(struct shape, member)

static const char *const color_names[] = { "red", "green", "other" };

static const struct json_row point_rows[] = {
    { "x", JSON_AT(struct point, x), .min = -5, .max = 5 },
    { "label", JSON_AT(struct point, label), JSON_TOLERANT | JSON_PRIVATE },
    { NULL },
};

static const struct json_row shape_rows[] = {
    { "name", SHAPE(name), JSON_REQUIRED },
    { "color", SHAPE(color), JSON_NAMES(color_names) },
    { "minor", SHAPE(minor), JSON_OR_NULL, .unset = -1 },
    { "bytes", SHAPE(bytes), .unset = -1 },
    { "filled", SHAPE(filled), JSON_OMITTED },
    { "total", SHAPE(total), JSON_KNOWN(struct shape, known, 2) },
    { "used", SHAPE(used), JSON_KNOWN(struct shape, known, 2) },
    { "note", SHAPE(note), .max = 5 },
    { "tags", SHAPE(tags), JSON_OMITTED },
    { "", JSON_STRUCT_AT(struct shape, origin), .rows = point_rows },
    { "points", JSON_GROWING_AT(struct shape, points, count, alloc), .max = 2, .rows = point_rows },
    { "digits", JSON_ARRAY_AT(struct shape, digits, digit_count), .max = 9 },
    { NULL },
};

static void shape_done(struct shape *s)
{
    free(s->note);
    strv_free(s->tags);
    free(s->points);
}

/* `text` has single quotes. */
static int read_shape(const char *text, struct shape *ret, struct err *e)
{
    auto_free char *copy = text_dup(text);
    for (char *quote; (quote = strchr(copy, '\''));)
        *quote = '"';
    auto_json json_t *j = json_loads(copy, 0, NULL);
    assert_non_null(j);
    return json_table_read(shape_rows, j, "shape", FIELDS_STRICT, ret, e);
}

static void assert_written(json_t *take_json, const char *expected)
{
    auto_json json_t *j = take_json;
    auto_free char *text = json_dumps(j, JSON_COMPACT);
    for (char *quote; (quote = strchr(text, '"'));)
        *quote = '\'';
    assert_string_equal(text, expected);
}

static void every_member_is_read_and_written_in_order(void **state)
{
    (void)state;
    const char *text =
        "{'name':'a','color':'green','minor':0,'bytes':9223372036854775807,"
        "'filled':true,'total':65535,'used':0,'note':'n','tags':['t'],'x':-5,"
        "'label':'o','points':[{'x':1,'label':'p'},{'x':2,'label':''}],'digits':[9,0]}";
    AUTO(shape) struct shape s = { .name = "" };
    assert_int_equal(read_shape(text, &s, NULL), 0);
    assert_true(s.color == GREEN && s.known == 2 && s.origin.x == -5 && s.points[1].x == 2);
    assert_written(json_table_write(shape_rows, &s), text);
}

static void absent_keys_are_unset(void **state)
{
    (void)state;
    AUTO(shape) struct shape s = { .name = "" };
    assert_int_equal(read_shape("{'name':'a','minor':null,'total':3}", &s, NULL), 0);
    assert_true(s.minor == UINT32_MAX && s.bytes == UINT64_MAX && s.known == 0 && s.total == 0);
    assert_written(json_table_write(shape_rows, &s),
                   "{'name':'a','color':'red','minor':null,'bytes':null,'total':null,'used':null,"
                   "'note':null,'x':0,'label':'','points':[],'digits':[]}");
}

static void private_members_are_hidden_at_every_depth(void **state)
{
    (void)state;
    AUTO(shape) struct shape s = { .name = "" };
    assert_int_equal(read_shape("{'name':'a','label':'o','points':[{'label':'secret'}]}", &s, NULL),
                     0);
    assert_string_equal(s.points[0].label, "sec");
    assert_written(json_table_write_public(shape_rows, &s),
                   "{'name':'a','color':'red','minor':null,'bytes':null,'total':null,'used':null,"
                   "'note':null,'x':0,'label':null,'points':[{'x':0,'label':null}],'digits':[]}");
}

static void a_value_that_does_not_fit_is_refused(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        { "{}", "shape: field 'name' is missing" },
        { "{'name':'12345678'}", "shape: 'name' has 8 bytes; the limit is 7" },
        { "{'name':'a','color':'blue'}", "shape: 'color' cannot be 'blue'" },
        { "{'name':'a','minor':4294967296}", "shape: 'minor' must be from 0 to 4294967295" },
        { "{'name':'a','bytes':-1}", "shape: 'bytes' must be from 0 to 9223372036854775807" },
        { "{'name':'a','used':65536}", "shape: 'used' must be from 0 to 65535" },
        { "{'name':'a','note':'123456'}", "shape: 'note' has 6 bytes; the limit is 5" },
        { "{'name':'a','points':[{},{},{}]}", "shape: 'points' has 3 entries; the limit is 2" },
        { "{'name':'a','points':[{'x':6}]}", "points: 'x' must be from -5 to 5" },
        { "{'name':'a','points':[{'y':1}]}", "points: there is no field 'y'" },
        { "{'name':'a','digits':[1,2,3]}", "shape: 'digits' has 3 entries; the limit is 2" },
        { "{'name':'a','digits':[10]}",
          "shape: 'digits' must be a list of whole numbers from 0 to 9" },
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        AUTO(shape) struct shape s = { .name = "" };
        struct err e = ERR_INIT;
        assert_int_equal(read_shape(cases[i][0], &s, &e), -EINVAL);
        assert_string_equal(e.text, cases[i][1]);
    }
}

struct report {
    const char *title;
    json_t *details, *items;
    char **tags;
    uint32_t shown, stored;
};

#define REPORT(member) JSON_AT(struct report, member)

static void write_total(json_t *j, const void *object)
{
    const struct report *report = object;
    json_put_u64(j, "total", report->shown + report->stored);
}

static void check_title(struct fields *f, void *object)
{
    const struct report *report = object;
    if (text_same(report->title, ""))
        fields_fail(f, "the title is empty");
}

static const struct json_row report_rows[] = {
    { "title", REPORT(title) },
    { "", .write = write_total, .read = check_title },
    { "details", REPORT(details) },
    { "items", REPORT(items), .max = 1 },
    { "tags", REPORT(tags), JSON_OMITTED, .max_bytes = 4, JSON_IF(struct report, tags) },
    { "shown", REPORT(shown), JSON_WRITE_ONLY },
    { "stored", REPORT(stored), JSON_READ_ONLY },
    { NULL },
};

static void members_can_be_borrowed_or_have_one_direction(void **state)
{
    (void)state;
    auto_json json_t *j =
        json_pack("{ss s[i] s[] si si}", "title", "t", "items", 7, "tags", "shown", 1, "stored", 2);
    struct report report = { .shown = 3 };
    assert_int_equal(json_table_read(report_rows, j, "report", FIELDS_LENIENT, &report, NULL), 0);
    assert_ptr_equal(report.title, json_get_text(j, "title"));
    assert_ptr_equal(report.items, json_object_get(j, "items"));
    assert_written(json_table_write(report_rows, &report),
                   "{'title':'t','total':5,'details':null,'items':[7],'tags':[],'shown':3}");
    strv_free(report.tags);
}

static void checks_and_limits_of_borrowed_members_apply(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        { "{\"title\":\"\"}", "report: the title is empty" },
        { "{\"details\":[]}", "report: 'details' must be an object" },
        { "{\"items\":[1,2]}", "report: 'items' has 2 entries; the limit is 1" },
        { "{\"tags\":[\"ab\",\"c\"]}", "report: 'tags' is longer than 4 bytes" },
        { "{\"shown\":1}", "report: there is no field 'shown'" },
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        auto_json json_t *j = json_loads(cases[i][0], 0, NULL);
        struct report report = { .title = NULL };
        struct err e = ERR_INIT;
        assert_int_equal(json_table_read(report_rows, j, "report", FIELDS_STRICT, &report, &e),
                         -EINVAL);
        assert_string_equal(e.text, cases[i][1]);
    }
}

static void a_preset_member_is_kept_if_its_key_is_absent(void **state)
{
    (void)state;
    struct pair {
        uint32_t first, second;
    } pair = { 1, 2 };
    static const struct json_row rows[] = {
        { "first", JSON_AT(struct pair, first), JSON_PRESET },
        { "second", JSON_AT(struct pair, second), JSON_PRESET },
        { NULL },
    };
    auto_json json_t *j = json_pack("{sn si}", "first", "second", 0);
    assert_int_equal(json_table_read(rows, j, "pair", FIELDS_STRICT, &pair, NULL), 0);
    assert_written(json_table_write(rows, &pair), "{'first':1,'second':0}");
}

struct limit {
    uint32_t value;
    bool known;
};

static void require_limit(struct fields *f, void *object)
{
    const struct limit *limit = object;
    if (!limit->known)
        fields_fail(f, "it has no value");
}

static void a_check_sees_which_earlier_members_are_known(void **state)
{
    (void)state;
    static const struct json_row rows[] = {
        { "value", JSON_AT(struct limit, value), JSON_KNOWN(struct limit, known, true) },
        { "", .read = require_limit },
        { NULL },
    };
    auto_json json_t *zero = json_pack("{si}", "value", 0);
    auto_json json_t *null = json_pack("{sn}", "value");
    struct limit limit = { .known = false };
    assert_int_equal(json_table_read(rows, zero, "limit", FIELDS_STRICT, &limit, NULL), 0);
    assert_true(limit.known);
    assert_int_equal(json_table_read(rows, null, "limit", FIELDS_STRICT, &limit, NULL), -EINVAL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_member_is_read_and_written_in_order),
        cmocka_unit_test(absent_keys_are_unset),
        cmocka_unit_test(private_members_are_hidden_at_every_depth),
        cmocka_unit_test(a_value_that_does_not_fit_is_refused),
        cmocka_unit_test(members_can_be_borrowed_or_have_one_direction),
        cmocka_unit_test(checks_and_limits_of_borrowed_members_apply),
        cmocka_unit_test(a_preset_member_is_kept_if_its_key_is_absent),
        cmocka_unit_test(a_check_sees_which_earlier_members_are_known),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
