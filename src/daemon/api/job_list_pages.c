/* Builds pages of job lists incrementally. */
#include <inttypes.h>

#include "base/parse/json_writer.h"
#include "daemon/api/request.h"

struct api_jobs {
    struct text text; /* the JSON so far, without its closing brackets */
    uint32_t count, limit;
    uint64_t last;
    bool full, older;
    bool brief;
    bool counted; /* the totals are set */
    size_t jobs, rows, blocked;
};

/*
 * Size limit of a page that includes commands, which can be long and repeat for each array task.
 * Together with the ended jobs, a page must fit the per-user limit in time_and_memory_limits.c.
 */
#define COMMANDS_BYTES (4u << 20)
#define BRIEF_PAGE_BYTES 200000u

struct api_jobs *api_jobs_new(uint32_t limit)
{
    struct api_jobs *out = mem_new(sizeof *out);
    *out = (struct api_jobs){ .text = TEXT_INIT, .limit = limit };
    text_add(&out->text, "{\"jobs\":[");
    return out;
}

void api_jobs_free(struct api_jobs *out)
{
    if (out)
        text_done(&out->text);
    free(out);
}

static bool is_full(const struct api_jobs *out)
{
    return out->count == out->limit || (out->brief && out->text.len > BRIEF_PAGE_BYTES);
}

bool api_jobs_add_text(struct api_jobs *out, const char *json, uint64_t number)
{
    if (is_full(out)) {
        out->full = true;
        return false;
    }
    text_add(&out->text, out->count++ ? "," : "");
    text_add(&out->text, json);
    out->last = number;
    return true;
}

bool api_jobs_add(struct api_jobs *out, const struct job_view *v, enum job_visibility whom,
                  uint64_t last)
{
    if (is_full(out)) /* skip serializing it */
        return api_jobs_add_text(out, "", last);
    if (whom == JOB_VIEW_PRIVATE && out->text.len > COMMANDS_BYTES) {
        out->full = true;
        return false;
    }
    auto_json json_t *j = out->brief ? job_view_to_brief_json(v) : job_view_to_json(v, whom);
    auto_free char *text = json_write_compact(j);
    return !text || api_jobs_add_text(out, text, last); /* skip a job that cannot be serialized */
}

void api_jobs_more(struct api_jobs *out, uint64_t after)
{
    out->full = true;
    out->last = after > out->last ? after : out->last;
}

void api_jobs_brief(struct api_jobs *out)
{
    out->brief = true;
}

void api_jobs_totals(struct api_jobs *out, size_t jobs, size_t rows, size_t blocked)
{
    out->counted = true;
    out->jobs = jobs;
    out->rows = rows;
    out->blocked = blocked;
}

void api_jobs_older(struct api_jobs *out)
{
    out->older = true;
}

void jobs_reply(struct api_request *req, struct api_jobs *out)
{
    text_add(&out->text, out->older ? "],\"older\":true" : "]");
    if (out->counted)
        text_addf(&out->text, ",\"total\":%zu,\"rows\":%zu,\"blocked\":%zu", out->jobs, out->rows,
                  out->blocked);
    if (out->full)
        text_addf(&out->text, ",\"next\":%" PRIu64 "}", out->last);
    else
        text_add(&out->text, ",\"next\":null}");
    size_t len = out->text.len;
    list_cache_add(req, text_take(&out->text), len);
}
