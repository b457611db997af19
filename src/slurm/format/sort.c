#include "slurm/format/sort.h"

#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "slurm/format/job_values.h"

struct order {
    const char *words;
    int64_t now_wall_us;
};

/* Unknown and unlimited values (0) sort last. */
static int64_t or_last(int64_t n)
{
    return n ? n : INT64_MAX;
}

static int64_t number_by(char letter, const struct job_view *v, int64_t now_wall_us)
{
    int64_t ran_us = job_view_limit_used_us(v, now_wall_us);
    switch (letter) {
    case 'C':
    case 'c':
        return (int64_t)slurm_cpus(v);
    case 'e':
        return or_last(slurm_end_us(v));
    case 'G':
    case 'g':
        return v->gid;
    case 'i':
    case 'A':
        return (int64_t)v->id;
    case 'l':
        return or_last(v->limit_us);
    case 'L':
        return v->limit_us ? v->limit_us - ran_us : INT64_MAX;
    case 'M':
        return ran_us;
    case 'm':
        return (int64_t)slurm_memory(v);
    case 'p':
    case 'Q':
        return !v->hold;
    case 'S':
        return or_last(v->start_wall_us ? v->start_wall_us : v->expected_start_wall_us);
    case 'T':
    case 't':
        return (int64_t)v->state;
    case 'U':
        return v->uid;
    case 'V':
        return v->submit_wall_us;
    default:
        return 0;
    }
}

static const char *word_by(char letter, const struct job_view *v)
{
    const char *word = letter == 'j'   ? v->name
                       : letter == 'u' ? v->user
                       : letter == 'a' ? v->account
                                       : "";
    return word ? word : "";
}

static int compare(const void *a, const void *b, void *arg)
{
    const struct job_view *x = a, *y = b;
    const struct order *o = arg;
    bool down = false;
    for (const char *p = o->words; *p; p++) {
        if (strchr("+-, ", *p)) {
            down = *p == '-';
            continue;
        }
        int64_t m = number_by(*p, x, o->now_wall_us), n = number_by(*p, y, o->now_wall_us);
        int by = m != n ? (m < n ? -1 : 1) : strcmp(word_by(*p, x), word_by(*p, y));
        if (by)
            return down ? -by : by;
        down = false;
    }
    return x->id < y->id ? -1 : x->id > y->id;
}

void slurm_sort_jobs(struct job_view *list, size_t count, const char *words, int64_t now_wall_us)
{
    struct order o = { .words = words, .now_wall_us = now_wall_us };
    if (count)
        qsort_r(list, count, sizeof *list, compare, &o);
}
