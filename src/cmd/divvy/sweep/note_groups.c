#include "cmd/divvy/sweep/note_groups.h"

#include <stdlib.h>

#include "base/parse/json_fields.h"
#include "base/text.h"

void note_groups_done(struct note_groups *g)
{
    for (size_t i = 0; i < g->count; i++)
        free(g->items[i].text);
    free(g->items);
    json_decref(g->positions);
}

static void add_text(struct note_groups *g, struct job_label job, const char *text)
{
    if (!g->positions)
        g->positions = json_object();
    if (!json_object_get(g->positions, text)) {
        json_put_u64(g->positions, text, g->count);
        ARRAY_ROOM(g->items, g->alloc, g->count + 1);
        g->items[g->count++] = (struct note_group){ .text = text_dup(text), .first = job };
    }
    g->items[json_get_integer(g->positions, text)].jobs++;
}

void note_groups_add(struct note_groups *g, struct job_label job, const json_t *notes,
                     bool with_details)
{
    for (size_t i = 0; i < json_array_size(notes); i++) {
        struct job_note note = job_notes_at(notes, i);
        if (with_details || note.kind == JOB_NOTE_ADVICE)
            add_text(g, job, note.text);
    }
}

char *note_group_line(const struct note_group *group)
{
    if (group->jobs == 1)
        return text_fmt("#%s: %s", group->first.text, group->text);
    return text_fmt("#%s and %zu more: %s", group->first.text, group->jobs - 1, group->text);
}
