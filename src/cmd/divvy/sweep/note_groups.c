#include "cmd/divvy/sweep/note_groups.h"

#include <stdlib.h>

#include "base/parse/json_fields.h"
#include "base/text.h"
#include "client/command/subcommand.h"
#include "client/rpc/single_request.h"

#define TASKS_READ_MAX 1000 /* each takes a request */

void note_groups_done(struct note_groups *g)
{
    for (size_t i = 0; i < g->count; i++)
        free(g->items[i].text);
    free(g->items);
    json_decref(g->positions);
}

static void add_note(struct note_groups *g, struct job_label job, struct job_note note)
{
    const char *key = note.topic ? note.topic : note.text;
    if (!g->positions)
        g->positions = json_object();
    if (!json_object_get(g->positions, key)) {
        json_put_u64(g->positions, key, g->count);
        ARRAY_ROOM(g->items, g->alloc, g->count + 1);
        g->items[g->count++] = (struct note_group){ .text = text_dup(note.text), .first = job };
    }
    struct note_group *group = &g->items[json_get_integer(g->positions, key)];
    group->jobs++;
    group->varies |= !text_same(group->text, note.text);
}

void note_groups_add(struct note_groups *g, struct job_label job, const json_t *notes,
                     bool with_details)
{
    for (size_t i = 0; i < json_array_size(notes); i++) {
        struct job_note note = job_notes_at(notes, i);
        if (with_details || note.kind == JOB_NOTE_ADVICE)
            add_note(g, job, note);
    }
}

void note_groups_add_sweep(struct note_groups *g, struct client *c, const struct sweep *s)
{
    if (!s->is_visible || client_has_backend(c)) /* Slurm's jobs have no notes */
        return;
    for (size_t i = 0, requests = 0; i < s->count && requests < TASKS_READ_MAX; i++) {
        AUTO(job_view) struct job_view v = { .id = 0 };
        if (s->tasks[i].state == JOB_PENDING)
            continue;
        requests++;
        if (client_job(c, s->tasks[i].run_id, &v, NULL) == 0)
            note_groups_add(g, job_label(&v.facts), v.notes, true);
    }
}

void note_groups_report(const struct note_groups *g)
{
    for (size_t i = 0; i < g->count; i++) {
        auto_free char *line = note_group_line(&g->items[i]);
        subcommand_note("%s", line);
    }
}

char *note_group_line(const struct note_group *group)
{
    if (group->jobs == 1)
        return text_fmt("#%s: %s", group->first.text, group->text);
    return text_fmt("#%s and %zu more: %s%s", group->first.text, group->jobs - 1, group->text,
                    group->varies ? " (the details vary)" : "");
}
