/* `divvy show`: prints the details of jobs. */
#include "cmd/divvy/jobs/array_summary.h"
#include "client/command/job_ids.h"
#include "client/render/queue_view.h"

static const char doc[] = "Shows the details of one or more jobs.\vThe command, directory, output "
                          "and script are shown only to the job's owner and to operators.";

/* The states of all tasks, then the details of the most relevant one. */
static int show_array(const struct session *s, struct client *c, const struct job_view *first,
                      struct text *t)
{
    struct err e = ERR_INIT;
    struct job_view task = { .id = 0 };
    uint64_t id = 0;
    if (array_summary(c, first, &s->screen, t, &id, &e) < 0 || client_job(c, id, &task, &e) < 0)
        return subcommand_fail(s, &e);
    text_add(t, "\n");
    job_draw(&task, clock_now().wall_us, &s->screen, t);
    job_view_done(&task);
    return STATUS_OK;
}

static int show(const struct session *s, struct client *c, const struct job_id_arg *id,
                struct text *t)
{
    struct err e = ERR_INIT;
    struct job_view v = { .id = 0 };
    if (client_job(c, id->id, &v, &e) < 0)
        return subcommand_fail(s, &e);
    int status = STATUS_OK;
    if (t->len)
        text_add(t, "\n");
    if (s->json)
        status = subcommand_print_json(v.json);
    else if (v.array && v.array_id == v.id && !id->by_index)
        status = show_array(s, c, &v, t);
    else
        job_draw(&v, clock_now().wall_us, &s->screen, t);
    job_view_done(&v);
    return status;
}

int subcommand_show(struct session *s, int argc, char **argv)
{
    return job_ids_for_each(s, argc, argv, "show", doc, show);
}
