#include <string.h>

#include "client/command/job_ids.h"
#include "client/render/job_format.h"
#include "client/render/table.h"

static const char doc[] =
    "Why a job waits: who is ahead, who has the cards, and what would start it "
    "sooner.";

/* A sentence that goes on in the next line where the terminal ends. */
static void draw_line(const char *words, const struct screen *s, struct text *ret)
{
    AUTO(table) struct table t = TABLE_INIT;
    t.untitled = true;
    table_column(&t, "", TABLE_WRAP);
    table_cell(&t, words);
    table_draw(&t, s, ret);
}

/* The summary starts with the job ID; the queue shows an array task as 60_2. */
static void draw_summary(struct client *c, const struct why_view *v, const struct screen *s,
                         struct text *ret)
{
    AUTO(text) struct text t = TEXT_INIT;
    struct job_view job = { .id = 0 };
    if (v->summary[0] == '#' && client_job(c, v->id, &job, NULL) == 0) {
        text_add(&t, "#");
        job_view_add_id(&t, &job);
        text_add(&t, v->summary + strcspn(v->summary, " "));
    }
    draw_line(t.len ? t.buf : v->summary, s, ret);
    job_view_done(&job);
}

static void draw(struct client *c, const struct why_view *v, const struct screen *s,
                 struct text *ret)
{
    AUTO(table) struct table t = TABLE_INIT;
    AUTO(text) struct text sooner = TEXT_INIT;
    t.untitled = true;
    table_column(&t, "", 0);
    table_column(&t, "", 0);
    table_column(&t, "", TABLE_WRAP);
    draw_summary(c, v, s, ret);
    for (size_t i = 0; i < v->term_count; i++) {
        table_cell(&t, "");
        table_cell(&t, v->terms[i].what);
        table_cell(&t, v->terms[i].text);
    }
    table_draw(&t, s, ret);
    for (size_t i = 0; v->sooner && v->sooner[i]; i++)
        text_addf(&sooner, "%s%s", i ? ", or " : "  would start sooner with ", v->sooner[i]);
    if (sooner.len)
        draw_line(sooner.buf, s, ret);
}

/* Of a job that has started: in the words of people, where the summary has those of states. */
static void draw_started(struct client *c, const struct why_view *v, const struct screen *s,
                         struct text *ret)
{
    AUTO(text) struct text t = TEXT_INIT;
    struct job_view job = { .id = 0 };
    if (client_job(c, v->id, &job, NULL) == 0)
        job_format_status(&t, &job);
    draw_line(t.len ? t.buf : v->summary, s, ret);
    job_view_done(&job);
}

static int tell(const struct session *s, struct client *c, const struct job_id_arg *id,
                struct text *ret)
{
    struct err e = ERR_INIT;
    struct why_view v = { .id = 0 };
    if (client_why(c, id->id, &v, &e) < 0)
        return subcommand_fail(s, &e);
    int status = STATUS_OK;
    if (s->json)
        status = subcommand_print_json(v.json);
    else if (v.term_count)
        draw(c, &v, &s->screen, ret);
    else
        draw_started(c, &v, &s->screen, ret);
    why_view_done(&v);
    return status;
}

int subcommand_why(struct session *s, int argc, char **argv)
{
    return job_ids_for_each(s, argc, argv, "why", doc, tell);
}
