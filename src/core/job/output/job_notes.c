#include "core/job/output/job_notes.h"

#include "base/parse/json_fields.h"
#include "base/text.h"

struct job_note job_notes_at(const json_t *notes, size_t i)
{
    const json_t *j = json_array_get(notes, i);
    const char *text = json_string_value(json_object_get(j, "text"));
    bool is_detail = json_is_true(json_object_get(j, "detail"));
    return (struct job_note){ .text = text ? text : "",
                              .topic = json_string_value(json_object_get(j, "topic")),
                              .kind = is_detail ? JOB_NOTE_DETAIL : JOB_NOTE_ADVICE };
}

int job_notes_find(const json_t *notes, const char *topic)
{
    for (size_t i = 0; topic && i < json_array_size(notes); i++)
        if (text_same(job_notes_at(notes, i).topic, topic))
            return (int)i;
    return -1;
}

static bool has_text(const json_t *notes, const char *text)
{
    for (size_t i = 0; i < json_array_size(notes); i++)
        if (text_same(job_notes_at(notes, i).text, text))
            return true;
    return false;
}

bool job_notes_add(json_t *notes, struct job_note note)
{
    char text[JOB_NOTE_SIZE];
    text_fit(text, sizeof text, note.text);
    text_make_printable(text);
    if (!text[0] || has_text(notes, text))
        return false;
    int earlier = job_notes_find(notes, note.topic);
    if (earlier >= 0)
        (void)json_array_remove(notes, (size_t)earlier); /* it exists */
    if (json_array_size(notes) >= JOB_NOTES_MAX)
        return false;
    json_t *j = json_object();
    json_put_text(j, "text", text);
    if (note.topic)
        json_put_text(j, "topic", note.topic);
    if (note.kind == JOB_NOTE_DETAIL)
        json_put_bool(j, "detail", true);
    json_add(notes, j);
    return true;
}
