/* `divvy advise --json`; see divvy-advise(1). */
#include "cmd/divvy/advise/advise.h"

#include <math.h>

static void put_real(json_t *j, const char *key, double x)
{
    json_put(j, key, json_real(round(x * 1000) / 1000));
}

static json_t *histogram_json(const struct histogram *h, const char *upper_key)
{
    json_t *list = json_array();
    for (size_t i = 0; i <= JOB_PROFILE_BINS; i++) {
        json_t *bin = json_object();
        bool known = i < JOB_PROFILE_BINS;
        json_put(bin, upper_key, known ? json_integer((json_int_t)h->upper[i]) : json_null());
        put_real(bin, "gpu_hours", known ? h->gpu_hours[i] : h->unknown_gpu_hours);
        json_add(list, bin);
    }
    return list;
}

static json_t *profile_json(const struct job_profile *p)
{
    json_t *j = json_object(), *by_fit = json_object();
    put_real(j, "gpu_hours", p->gpu_hours);
    json_put(j, "memory", histogram_json(&p->memory, "up_to_bytes"));
    json_put(j, "load", histogram_json(&p->load, "up_to_percent"));
    for (int fit = 0; fit < JOB_FITS; fit++)
        put_real(by_fit, job_fit_name((enum job_fit)fit), p->by_fit[fit]);
    json_put(j, "gpu_hours_by_fit", by_fit);
    return j;
}

static json_t *waits_json(const struct waits *w)
{
    json_t *j = json_object();
    json_put_i64(j, "wait_mean_s", llrint(w->wait_s));
    json_put_i64(j, "wait_p95_s", llrint(w->wait_p95_s));
    json_put_i64(j, "completion_mean_s", llrint(w->completion_s));
    json_put_i64(j, "never", llrint(w->never));
    return j;
}

static json_t *option_json(const struct advice_option *o)
{
    json_t *j = json_object();
    json_put_text(j, "kind", candidate_kind_name(o->candidate.kind));
    json_put_u64(j, "fixed_gpus", o->candidate.fixed_gpus);
    if (o->candidate.kind == CANDIDATE_DAY_NIGHT)
        json_put_u64(j, "night_fixed_gpus", o->candidate.night_fixed_gpus);
    json_put_bool(j, "shared", o->candidate.shared);
    json_put(j, "fast", waits_json(&o->prediction.fast));
    json_put(j, "slow", waits_json(&o->prediction.slow));
    return j;
}

static json_t *gpu_json(const struct inventory_gpu *gpu)
{
    const struct gpu_model *model = &gpu->gpu.gpu_model;
    json_t *j = json_object(), *slices = json_object();
    json_put_u64(j, "gpu", gpu->gpu.ordinal);
    json_put_text(j, "model", model->name);
    json_put_text(j, "mode", gpu_mode_name(gpu->mode));
    for (uint32_t i = 0; i < model->profile_count; i++) {
        uint32_t count = candidate_count_slices(gpu, &model->profiles[i]);
        if (count)
            json_put_u64(slices, model->profiles[i].name, count);
    }
    json_put(j, "slices", slices);
    return j;
}

static json_t *layout_json(const struct inventory *inv)
{
    json_t *list = inv->gpu_count ? json_array() : json_null();
    for (size_t i = 0; i < inv->gpu_count; i++)
        json_add(list, gpu_json(&inv->gpus[i]));
    return list;
}

static json_t *request_json(const struct advise_request *r)
{
    json_t *j = json_object(), *users = json_array();
    json_put_text(j, "options", r->options);
    json_put_u64(j, "jobs", r->jobs);
    put_real(j, "gpu_hours", r->gpu_hours);
    json_put_u64(j, "peak_bytes", r->size->peak_bytes);
    json_put_u64(j, "load_percent", r->size->load_percent);
    put_real(j, "slowdown", r->size->slowdown);
    for (size_t i = 0; i < r->user_count; i++) {
        json_t *user = json_object();
        json_put_text(user, "user", r->users[i].name);
        json_put_u64(user, "jobs", r->users[i].jobs);
        put_real(user, "gpu_hours", r->users[i].gpu_hours);
        json_add(users, user);
    }
    json_put(j, "users", users);
    return j;
}

static json_t *requests_json(const struct advise_result *r)
{
    AUTO(advise_requests) struct advise_requests requests = advise_list_requests(r);
    json_t *list = json_array();
    for (size_t i = 0; i < requests.count; i++)
        json_add(list, request_json(&requests.list[i]));
    return list;
}

static json_t *gpus_needed_json(const struct advice *a)
{
    if (!a->overloaded)
        return json_null();
    json_t *j = json_object();
    json_put(j, "fast", a->gpus_fast ? json_integer(a->gpus_fast) : json_null());
    json_put(j, "slow", a->gpus_slow ? json_integer(a->gpus_slow) : json_null());
    json_put_u64(j, "tried", a->gpus_tried);
    json_put_bool(j, "queue_grows", a->queue_grows);
    return j;
}

static json_t *recorded_json(const struct recorded_waits *w)
{
    if (!w->known)
        return json_null();
    json_t *j = json_object();
    json_put_i64(j, "wait_mean_s", llrint(w->wait_s));
    json_put_i64(j, "replayed_wait_mean_s", llrint(w->replayed_s));
    return j;
}

static json_t *limit_json(const struct advice *a)
{
    if (!a->limit.limits)
        return json_null();
    json_t *j = json_object(), *keys = json_array();
    for (unsigned i = 0; i < POLICY_LIMIT_KINDS; i++)
        if (a->limit.limits & 1u << i)
            json_add(keys, json_string(policy_limit_name((enum policy_limit)i)));
    json_put(j, "keys", keys);
    json_put_text(j, "layout", a->limit_after_change ? "chosen" : "current");
    json_put(j, "with", waits_json(&a->limit.with));
    json_put(j, "without", waits_json(&a->limit.without));
    return j;
}

static void put_input(json_t *j, const struct advise_result *r)
{
    const struct advice *a = &r->advice;
    json_put_u64(j, "days", a->days);
    json_put_u64(j, "jobs", a->jobs);
    json_put_u64(j, "left_out", r->site->traces[0].left_out);
    json_put_bool(j, "fixed", r->site->fixed);
    json_put_bool(j, "waits_known", a->waits_known);
    put_real(j, "allocated", a->allocated);
    put_real(j, "all_busy", a->all_busy);
    json_put(j, "gpus", layout_json(&r->site->gpus));
    json_put(j, "profile", profile_json(&a->profile));
    json_put(j, "today", a->jobs ? waits_json(&a->today) : json_null());
    json_put(j, "recorded", recorded_json(&a->recorded));
}

json_t *advise_json(const struct advise_result *r)
{
    const struct advice *a = &r->advice;
    json_t *j = json_object(), *options = json_array();
    json_put_text(j, "verdict", advice_verdict_name(a->verdict));
    json_put_text(j, "reason", advice_reason_name(a->reason));
    put_input(j, r);
    for (size_t i = 0; i < a->option_count; i++)
        json_add(options, option_json(&a->options[i]));
    json_put(j, "candidates", options);
    json_put(j, "chosen", a->chosen ? option_json(a->chosen) : json_null());
    json_put(j, "layout", layout_json(&a->layout));
    json_put(j, "night_layout", layout_json(&a->night));
    json_put(j, "requests", requests_json(r));
    json_put(j, "limits", limit_json(a));
    json_put(j, "gpus_needed", gpus_needed_json(a));
    json_put_text(j, "file", r->file);
    json_put_text(j, "night_file", r->night_file);
    return j;
}
