#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include "core/job/output/job_notes.h"

#include <string.h>

#include "base/parse/json_fields.h"
#include "base/text.h"

static bool add(json_t *notes, const char *text, const char *topic)
{
    return job_notes_add(notes, (struct job_note){ .text = text, .topic = topic });
}

static void a_text_is_cut_made_printable_and_kept_once(void **state)
{
    (void)state;
    auto_json json_t *notes = json_array();
    auto_free char *text = text_fmt("\033[2J\n\xff%*s", JOB_NOTE_SIZE, "end");
    assert_true(job_notes_add(notes, (struct job_note){ .text = text, .kind = JOB_NOTE_DETAIL }));
    assert_false(add(notes, text, NULL));
    assert_false(add(notes, "", NULL));
    struct job_note note = job_notes_at(notes, 0);
    assert_true(text_is_printable(note.text));
    assert_int_equal(strlen(note.text), JOB_NOTE_SIZE - 1);
    assert_int_equal(note.kind, JOB_NOTE_DETAIL);
}

static void a_full_list_takes_only_a_replacement(void **state)
{
    (void)state;
    auto_json json_t *notes = json_array();
    assert_true(add(notes, "2G", "ram"));
    for (int i = 1; i <= JOB_NOTES_MAX; i++) {
        auto_free char *text = text_fmt("%d", i);
        assert_int_equal(add(notes, text, NULL), i < JOB_NOTES_MAX);
    }
    assert_true(add(notes, "4G", "ram"));
    assert_int_equal(json_array_size(notes), JOB_NOTES_MAX);
    assert_string_equal(job_notes_at(notes, (size_t)job_notes_find(notes, "ram")).text, "4G");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_text_is_cut_made_printable_and_kept_once),
        cmocka_unit_test(a_full_list_takes_only_a_replacement),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
