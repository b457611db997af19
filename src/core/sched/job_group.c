/* Jobs that are alike: one account's, with the same question. */
#include "core/sched/state.h"

#include <stdlib.h>
#include <string.h>

enum answer question_answer(const struct sched *s, struct question *q)
{
    if (q->cycle == s->cycle && (!q->heard || q->heard == s->spoken))
        return q->answer;
    const struct question *other = ask_speaker(s, q);
    if (!other)
        return ANSWER_OPEN;
    q->cycle = s->cycle;
    q->heard = s->spoken;
    q->answer = other->answer;
    q->never = other->never;
    q->short_us = other->short_us;
    return q->answer;
}

void question_set(struct sched *s, struct question *q, enum answer answer, int64_t short_us)
{
    ask_hush(s, q);
    q->cycle = s->cycle;
    q->heard = 0;
    q->answer = answer;
    q->short_us = short_us;
    s->line_wide = true;
    if (q->never != (answer == ANSWER_NEVER))
        lend_changed(s);
    q->never = answer == ANSWER_NEVER;
}

static uint64_t question_hash(const struct request *r, const struct node_need *said)
{
    const uint64_t odd = UINT64_C(0x9e3779b97f4a7c15);
    return ((request_hash(r) * odd ^ said->cpu_milli) * odd ^ said->mem_bytes) * odd ^ said->jobs;
}

static void question_link(struct sched *s, struct question *q, struct question *same_hash)
{
    q->same_hash = same_hash;
    map_put(&s->questions_by_hash, q->hash, q);
    q->next = s->questions;
    if (q->next)
        q->next->before = q;
    s->questions = q;
    s->question_count++;
}

static void question_unlink(struct sched *s, struct question *q)
{
    struct question *first = map_remove(&s->questions_by_hash, q->hash);
    struct question **at = &first;
    while (*at != q)
        at = &(*at)->same_hash;
    *at = q->same_hash;
    if (first)
        map_put(&s->questions_by_hash, q->hash, first);
    if (q->next)
        q->next->before = q->before;
    if (q->before)
        q->before->next = q->next;
    else
        s->questions = q->next;
    s->question_count--;
}

static struct question *question_get(struct sched *s, const struct request *r,
                                     const struct node_need *said)
{
    uint64_t hash = question_hash(r, said);
    struct question *first = map_get(&s->questions_by_hash, hash);
    for (struct question *q = first; q; q = q->same_hash)
        if (request_same(&q->request, r) && node_same(&q->said, said))
            return q;
    struct question *q = mem_new(sizeof *q);
    q->request = *r;
    q->said = *said;
    q->hash = hash;
    question_link(s, q, first);
    return q;
}

static void question_drop(struct sched *s, struct question *q)
{
    if (--q->shapes > 0)
        return;
    question_unlink(s, q);
    ask_hush(s, q);
    pile_done(&q->waiting);
    free(q);
}

/* Jobs of several users are told apart where limits tell them apart. */
static bool shape_same(const struct shape *sh, const struct question *q, const struct class *c,
                       struct meter **meters, uint32_t count)
{
    return sh->question == q && sh->class == c && sh->meter_count == count &&
           (!count || memcmp(sh->meters, meters, count * sizeof(struct meter *)) == 0);
}

struct shape *shape_get(struct sched *s, struct leaf *l, const struct sched_job *job)
{
    struct class *c = class_get(s, job->qos && *job->qos ? job->qos : QOS_DEFAULT);
    uint32_t count;
    auto_free struct meter **meters = meters_find(s, l->account, c, job, &count);
    struct node_need said = node_said(s, job);
    struct question *q = question_get(s, &job->request, &said);
    for (struct shape *sh = q->shapes ? l->shapes : NULL; sh; sh = sh->next)
        if (sh->nice == job->nice && shape_same(sh, q, c, meters, count))
            return sh;
    struct shape *sh = mem_new(sizeof *sh);
    sh->leaf = l;
    sh->nice = job->nice;
    sh->class = c;
    sh->meters = take_ptr(meters);
    sh->meter_count = count;
    sh->question = q;
    q->shapes++;
    sh->next = l->shapes;
    l->shapes = sh;
    return sh;
}

void shape_drop(struct sched *s, struct shape *sh)
{
    struct shape **at = &sh->leaf->shapes;
    if (--sh->jobs > 0)
        return;
    while (*at != sh)
        at = &(*at)->next;
    *at = sh->next;
    question_drop(s, sh->question);
    free(sh->meters);
    free(sh);
}

int shape_compare(const struct shape *a, const struct shape *b)
{
    uint32_t x = a->class->priority, y = b->class->priority;
    if (x != y)
        return x > y ? -1 : 1;
    return a->leaf != b->leaf || a->nice == b->nice ? 0 : a->nice < b->nice ? -1 : 1;
}

bool shape_is_layered(const struct shape *sh)
{
    return sh->nice || sh->leaf->account->inside == BRANCH_LAS;
}

void shape_overtake(struct sched *s, const struct entry *e)
{
    const struct entry *holder = s->reservation.entry;
    if (holder && line_is_ahead(e, holder))
        reserve_lose(s);
    else if (holder && shape_compare(e->shape, holder->shape) < 0) {
        reserve_clear(s);
        s->bookings.dropped = true; /* who has a booking may start on what is left of its cards */
    }
    for (size_t i = s->bookings.count; i-- > 0;) {
        const struct entry *other = s->bookings.list[i].entry;
        if (line_is_ahead(e, other))
            booking_lose(s, i);
        else if (other != s->claim && shape_compare(e->shape, other->shape) < 0)
            booking_drop(s, i); /* its owner puts it behind: it is promised another start */
    }
}

/* Tells its question who waits now. */
static void shape_waits(struct shape *sh)
{
    struct pile *waiting = &sh->question->waiting;
    sh->within = NULL;
    sh->shortest_us = sh->root ? sh->root->shortest_us : INT64_MAX;
    if (!sh->root)
        pile_take(waiting, &sh->slot);
    else
        pile_put(waiting, sh->shortest_us, sh, &sh->slot);
}

static void set_first(struct shape *sh, struct entry *e)
{
    sh->first = e;
    sh->first_order = e ? e->order : 0;
}

void shape_put(struct entry *e)
{
    struct shape *sh = e->shape;
    struct leaf *l = sh->leaf;
    e->state = ENTRY_PENDING;
    e->left = e->right = NULL;
    sh->root = tree_insert(sh->root, e);
    shape_waits(sh);
    if (!sh->first || entry_before(e, sh->first))
        set_first(sh, e);
    if (!l->first || entry_before(e, l->first))
        l->first = e;
}

static struct entry *find_first(const struct leaf *l)
{
    struct entry *first = NULL;
    for (const struct shape *sh = l->shapes; sh; sh = sh->next)
        if (sh->first && (!first || entry_before(sh->first, first)))
            first = sh->first;
    return first;
}

void shape_take(struct entry *e)
{
    struct shape *sh = e->shape;
    sh->root = tree_remove(sh->root, e);
    shape_waits(sh);
    if (sh->first == e)
        set_first(sh, tree_first(sh->root));
    if (sh->leaf->first == e)
        sh->leaf->first = find_first(sh->leaf);
}

struct entry *shape_first_within(struct shape *sh, int64_t limit_us)
{
    if (sh->within && sh->within_us <= limit_us && limit_us < sh->within_until_us)
        return sh->within;
    sh->within = tree_first_within(sh->root, limit_us, &sh->within_until_us);
    sh->within_us = sh->within->limit_us;
    return sh->within;
}
