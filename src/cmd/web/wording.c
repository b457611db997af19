#include "cmd/web/wording.h"

#include "base/cleanup.h"
#include "base/parse/json_fields.h"
#include "client/render/gpus_view.h"
#include "client/render/job_status_message.h"
#include "client/rpc/reason_format.h"
#include "core/gpu/health_cause.h"
#include "core/messages/health.h"
#include "core/messages/reason.h"
#include "core/proto/usage_ratios.h"

/* The ID of the array if the object stands for several of its tasks, or 0. */
static uint64_t folded_array_id(const json_t *object)
{
    const json_t *array = json_object_get(object, "array");
    return json_get_integer(array, "tasks") > 1 ? (uint64_t)json_get_integer(array, "id") : 0;
}

static void put_texts(json_t *object, const char *key, const struct reason *r, struct now now)
{
    static const char *const keys[LANGUAGES] = { [LANGUAGE_ENGLISH] = "en",
                                                 [LANGUAGE_CHINESE] = "zh" };
    json_t *texts = json_object();
    for (enum language language = LANGUAGE_ENGLISH; language < LANGUAGES; language++) {
        AUTO(text) struct text t = TEXT_INIT;
        format_reason_for(&t, (struct reader){ language, .marks_times = true }, r, now);
        json_put_text(texts, keys[language], t.buf);
    }
    json_put(object, key, texts);
}

void wording_put_clause(json_t *object, const char *key, struct reason_clause clause)
{
    auto_free struct reason *r = mem_new(sizeof *r); /* large, and the caller may recurse */
    reason_add(r, &clause);
    put_texts(object, key, r, clock_now());
}

static void add_reason_texts(json_t *object, struct now now)
{
    json_t *facts = json_object_get(object, "reason_facts");
    if (!json_array_size(facts))
        return;
    auto_free struct reason *r = mem_new(sizeof *r);
    if (client_read_reason(facts, folded_array_id(object), r))
        put_texts(object, "reason_texts", r, now);
}

/* The board shows these texts, so they never quote `health_reason`, which can name a job. */
static void add_cause_texts(json_t *device)
{
    const char *cause = json_get_text(device, "health_cause");
    if (!cause)
        return;
    struct health h = { .state = health_state_from_name(json_get_text(device, "health_state")),
                        .cause = fault_kind_from_name(cause),
                        .number = (uint64_t)json_get_integer(device, "health_number") };
    if (h.cause != FAULT_NONE || text_same(cause, "cuda"))
        wording_put_clause(device, "cause_texts", health_clause(&h, CUDA_START_FAILURE));
}

static enum gpu_health driver_health(const char *word)
{
    for (enum gpu_health h = GPU_OK; h <= GPU_HIDDEN; h++)
        if (text_same(word, gpu_health_name(h)))
            return h;
    return GPU_OK;
}

static void add_health_word(json_t *object)
{
    const char *driver = json_get_text(object, "health");
    if (!driver || !json_object_get(object, "board"))
        return;
    auto_free struct inventory_gpu *c = mem_new(sizeof *c);
    c->gpu.health = driver_health(driver);
    c->health.state = health_state_from_name(json_get_text(object, "health_state"));
    c->quarantined = json_get_text(object, "quarantine") != NULL;
    json_put_text(object, "health_word", gpus_health_word(c));
    bool takes_jobs =
        health_accepts_jobs(c->health.state) || json_is_true(json_object_get(object, "takes_jobs"));
    json_put_bool(object, "faulty", c->gpu.health != GPU_OK || c->quarantined || !takes_jobs);
}

/* To wait for requests is a replica's job. */
static void add_idle_time(json_t *hold)
{
    int64_t since_us = json_get_integer(hold, "idle_since_wall_us");
    if (since_us && !json_get_text(hold, "service"))
        json_put_i64(hold, "idle_from_wall_us", since_us + USAGE_IDLE_AFTER_US);
}

/* The page counts on from `run_since_wall_us`, so that a response stays right while the job runs. */
static void put_run_time(json_t *object, const struct job_view *job, struct now now)
{
    int64_t run_us = job_view_run_us(job, now.wall_us);
    if (job_view_run_us(job, now.wall_us + CLOCK_MINUTE) > run_us)
        json_put_i64(object, "run_since_wall_us", now.wall_us - run_us);
    else
        json_put_nonzero(object, "run_us", run_us);
}

bool wording_read_job(json_t *object, struct job_view *ret)
{
    enum job_state state;
    if (json_get_integer(object, "id") <= 0 || !json_object_get(object, "request") ||
        job_state_parse(json_get_text_or_empty(object, "state"), &state) < 0)
        return false;
    struct job_view job = { .json = object };
    job.state = state;
    (void)job_hold_parse(json_get_text_or_empty(object, "hold"), &job.hold); /* else: none */
    job.start_wall_us = json_get_integer(object, "start_wall_us");
    job.limit_us = json_get_integer(object, "limit_us");
    job.earlier_run_us = json_get_integer(object, "earlier_run_us");
    job.end_wall_us = json_get_integer(object, "end_wall_us");
    job.past_run_us = json_get_integer(object, "past_run_us");
    job.off_gpu_us = json_get_integer(object, "off_gpu_us");
    job.left_wall_us = json_get_integer(object, "left_gpu_wall_us");
    job.has_run = json_is_true(json_object_get(object, "has_run"));
    job.moving = json_is_true(json_object_get(object, "moving"));
    job.paused = json_is_true(json_object_get(object, "paused"));
    *ret = job;
    return true;
}

static void complete_job(json_t *object, struct now now)
{
    struct job_view job;
    if (!wording_read_job(object, &job))
        return;
    put_run_time(object, &job, now);
    json_put_text(object, "state_word", job_state_word(&job));
    json_put_nonzero(object, "limit_end_wall_us", job_limit_end_wall_us(&job));
}

/* NOLINTNEXTLINE(misc-no-recursion): bounded by the depth of the parsed JSON */
void wording_add(json_t *response, struct now now)
{
    for (size_t i = 0; i < json_array_size(response); i++)
        wording_add(json_array_get(response, i), now);
    if (!json_is_object(response))
        return;
    for (void *at = json_object_iter(response); at; at = json_object_iter_next(response, at))
        wording_add(json_object_iter_value(at), now);
    add_reason_texts(response, now);
    complete_job(response, now);
    add_cause_texts(response);
    add_health_word(response);
    add_idle_time(response);
}
