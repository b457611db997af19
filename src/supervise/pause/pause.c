#include "supervise/pause/pause.h"

#include <signal.h>

#include "base/killpoint.h"
#include "supervise/child/user.h"
#include "supervise/output_file.h"
#include "supervise/pause/copy_ram.h"
#include "supervise/stops.h"

static void set_suspended(struct attempt *a, bool suspended)
{
    if (a->pause.suspended != suspended)
        tree_signal(&a->tree, suspended ? SIGSTOP : SIGCONT);
    a->pause.suspended = suspended;
}

/* ---- the moves ---- */

static int become_user(const void *spec, struct err *e)
{
    return child_become_user(spec, false, e);
}

/* A PID that is not the job's any more may be another process of its user. */
static bool collect_if_listed(void *user, pid_t pid)
{
    struct pause *p = user;
    for (size_t i = 0; i < p->request.pid_count; i++)
        if (p->request.pids[i] == pid && p->checkpointer.pid_count < PAUSE_PROCESSES_MAX)
            p->pids[p->checkpointer.pid_count++] = pid;
    return false;
}

static void prepare_checkpointer(struct attempt *a)
{
    struct pause *p = &a->pause;
    const struct jobdir_spec *s = a->spec;
    p->checkpointer = (struct checkpointer){
        .pids = p->pids,
        .driver_root = s->driver_root,
        .gpu_uuid = s->place.items[0].gpu_uuid,
        .gpu_minor = p->request.gpu_minor,
        .library = s->shim.directory ? s->shim.libraries.cuda : NULL,
        .env = s->job.env,
        .limit_us = pause_copy_limit_us(p->request.gpu_bytes),
        .prepare = become_user,
        .arg = s,
        .child = TIMED_CHILD_INIT,
    };
    tree_signal_some(&a->tree, 0, collect_if_listed, p);
}

/* The driver's calls have continued the processes on the GPU. */
static void take_result(struct attempt *a, enum checkpoint_result result, const struct err *e)
{
    struct pause *p = &a->pause;
    p->state.failed = result == CHECKPOINT_FAILED;
    text_fit(p->state.cause, sizeof p->state.cause, result == CHECKPOINT_DONE ? "" : e->text);
    if (p->request.suspended || pause_is_out(p))
        tree_signal(&a->tree, SIGSTOP);
}

static void leave(struct attempt *a)
{
    struct pause *p = &a->pause;
    struct err e = ERR_INIT;
    enum checkpoint_result result = CHECKPOINT_REFUSED;
    p->state.left_boot_us = clock_now().boot_us;
    prepare_checkpointer(a);
    if (copy_ram_reserve(a, &p->state.ram_bytes, &e) == 0)
        result = checkpointer_move_out(&p->checkpointer, &e);
    KILLPOINT(SUPERVISE_OUT);
    p->state.out = result == CHECKPOINT_DONE;
    take_result(a, result, &e);
}

static void come_back(struct attempt *a)
{
    struct pause *p = &a->pause;
    struct err e = ERR_INIT;
    enum checkpoint_result result = checkpointer_move_back(&p->checkpointer, &e);
    KILLPOINT(SUPERVISE_BACK);
    p->state.out = result != CHECKPOINT_DONE;
    if (!p->state.out)
        p->state.off_us += clock_now().boot_us - p->state.left_boot_us;
    take_result(a, result, &e);
}

/* ---- requests ---- */

static void tell(struct attempt *a, bool suspended)
{
    const char *note = a->pause.request.note;
    if (!note[0])
        stops_log_signal(a, suspended ? SIGSTOP : SIGCONT, "as requested");
    else if (a->spec->job.attached)
        attach_note(&a->attach, note);
    else
        output_note_add(a->spec, note);
}

static void carry_out(struct attempt *a, bool was_wanted)
{
    struct pause *p = &a->pause;
    bool was_paused = was_wanted || p->state.out;
    if (p->request.out && !p->state.out && a->spec->place.count) {
        set_suspended(a, true);
        leave(a);
    } else if (!p->request.out && p->state.out) {
        come_back(a);
    }
    bool is_paused = p->request.suspended || pause_is_out(p);
    if (is_paused != was_paused)
        tell(a, is_paused);
    set_suspended(a, is_paused);
}

void pause_obey(struct attempt *a)
{
    struct pause *p = &a->pause;
    if (a->stage != STAGE_RUNNING || p->state.failed)
        return;
    struct jobdir_pause request = jobdir_read_pause(a->dir);
    if (request.serial <= p->request.serial)
        return;
    bool was_wanted = p->request.suspended;
    p->request = request;
    carry_out(a, was_wanted);
    p->state.serial = request.serial;
    p->is_unreported = true;
    (void)pause_tick(a); /* the next check of its memory calls it again */
    a->oom_us = clock_now().boot_us + CLOCK_SECOND;
}

bool pause_tick(struct attempt *a)
{
    struct pause *p = &a->pause;
    if (p->is_unreported)
        p->is_unreported = jobdir_write_pause_state(a->dir, &p->state, NULL) < 0; /* a full disk */
    bool limit_is_due = p->usual_limit_bytes && !pause_is_out(p) && !copy_ram_release(a);
    if (pause_is_out(p)) /* its owner may have continued it, with its clock stopped */
        tree_signal(&a->tree, SIGSTOP);
    return p->is_unreported || limit_is_due || pause_is_out(p);
}

/* ---- saving ---- */

void pause_let_save(struct attempt *a)
{
    set_suspended(a, pause_is_out(&a->pause));
}

void pause_end_saving(struct attempt *a)
{
    if (a->stage == STAGE_RUNNING)
        set_suspended(a, a->pause.request.suspended || pause_is_out(&a->pause));
}

void pause_done(struct pause *p)
{
    checkpointer_done(&p->checkpointer);
}
