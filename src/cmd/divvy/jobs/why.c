/* `divvy why`: explains why a job is pending. */
#include "client/command/job_ids.h"
#include "client/render/why_text.h"

static const char doc[] =
    "Explains why a job is waiting: the jobs ahead of it, the holders of the "
    "GPUs, and what would start it sooner.\vOn a terminal, the default is your latest job.";

static void draw(struct client *c, uint64_t id, const struct why_view *v, const struct screen *s,
                 struct text *ret)
{
    AUTO(job_view) struct job_view job = { .id = 0 };
    why_draw(v, client_job(c, id, &job, NULL) == 0 ? &job : NULL, s, ret);
}

static int explain(const struct session *s, struct client *c, const struct job_id_arg *id,
                   struct text *ret)
{
    struct err e = ERR_INIT;
    struct why_view v = { .id = 0 };
    if (client_why(c, id->id, &v, &e) < 0)
        return subcommand_fail(s, &e);
    int status = STATUS_OK;
    if (s->json)
        status = subcommand_print_json(v.json);
    else
        draw(c, id->id, &v, &s->screen, ret);
    why_view_done(&v);
    return status;
}

int subcommand_why(struct session *s, int argc, char **argv)
{
    return job_ids_for_each(s, argc, argv, "why", doc, true, explain);
}
