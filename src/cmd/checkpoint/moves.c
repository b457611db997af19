#include "cmd/checkpoint/moves.h"

#include <errno.h>
#include <signal.h>
#include <sys/wait.h>

#include "base/proc.h"

/* The lock waits for the kernels that are queued. */
#define LOCK_LIMIT_MS 10000

static bool has_exited(pid_t pid)
{
    struct proc_stat stat;
    return !proc_stat_of(pid, &stat) || stat.exiting;
}

/* Returns the driver's code, or 0 if the process has exited. */
static CUresult check(CUresult code, const char *call, pid_t pid, struct err *e)
{
    if (code == CUDA_SUCCESS || has_exited(pid))
        return CUDA_SUCCESS;
    (void)err_set(e, -EIO, "cuCheckpointProcess%s returned %d for process %d", call, (int)code,
                  (int)pid);
    return code;
}

static CUresult call_for_all(const struct moves *m, cuda_checkpoint_step_fn call, const char *name,
                             void *arguments, struct err *e)
{
    CUresult code = CUDA_SUCCESS;
    for (size_t i = 0; code == CUDA_SUCCESS && i < m->count; i++)
        code = check(call(m->pids[i], arguments), name, m->pids[i], e);
    return code;
}

static CUresult get_state(const struct moves *m, pid_t pid, CUprocessState *ret, struct err *e)
{
    *ret = CU_PROCESS_STATE_RUNNING; /* as for one that has exited */
    return check(m->get_state(pid, ret), "GetState", pid, e);
}

static bool advance_all(const struct moves *m, CUprocessState from, cuda_checkpoint_step_fn call,
                        const char *name, struct err *e)
{
    for (size_t i = 0; i < m->count; i++) {
        CUcheckpointRestoreArgs defaults = {};
        CUprocessState state;
        if (get_state(m, m->pids[i], &state, e) != CUDA_SUCCESS)
            return false;
        if (state == from && check(call(m->pids[i], &defaults), name, m->pids[i], e))
            return false;
    }
    return true;
}

/* A caller that was killed can have shifted the answers, so success is confirmed. */
static bool all_have_state(const struct moves *m, CUprocessState wanted, struct err *e)
{
    for (size_t i = 0; i < m->count; i++) {
        CUprocessState state;
        if (get_state(m, m->pids[i], &state, e) != CUDA_SUCCESS)
            return false;
        if (state != wanted && !has_exited(m->pids[i])) {
            (void)err_set(e, -EIO, "the driver has left process %d in state %d", (int)m->pids[i],
                          (int)state);
            return false;
        }
    }
    return true;
}

static enum checkpoint_result move_back(const struct moves *m, struct err *e)
{
    bool is_back = advance_all(m, CU_PROCESS_STATE_CHECKPOINTED, m->restore, "Restore", e) &&
                   advance_all(m, CU_PROCESS_STATE_LOCKED, m->unlock, "Unlock", e) &&
                   all_have_state(m, CU_PROCESS_STATE_RUNNING, e);
    return is_back ? CHECKPOINT_DONE : CHECKPOINT_FAILED;
}

/* A lock changes no memory, so its failure is always a refusal. */
static enum checkpoint_result undo_locks(const struct moves *m)
{
    for (size_t i = 0; i < m->count; i++) {
        CUcheckpointUnlockArgs defaults = {};
        CUprocessState state;
        bool is_locked = get_state(m, m->pids[i], &state, NULL) == CUDA_SUCCESS &&
                         state == CU_PROCESS_STATE_LOCKED;
        if (is_locked && check(m->unlock(m->pids[i], &defaults), "Unlock", m->pids[i], NULL))
            return CHECKPOINT_FAILED;
    }
    return CHECKPOINT_REFUSED;
}

static enum checkpoint_result move_out(const struct moves *m, struct err *e)
{
    CUcheckpointLockArgs lock = { .timeoutMs = LOCK_LIMIT_MS };
    CUcheckpointCheckpointArgs defaults = {};
    if (call_for_all(m, m->lock, "Lock", &lock, e) != CUDA_SUCCESS)
        return undo_locks(m);
    CUresult code = call_for_all(m, m->checkpoint, "Checkpoint", &defaults, e);
    if (code == CUDA_SUCCESS)
        return all_have_state(m, CU_PROCESS_STATE_CHECKPOINTED, e) ? CHECKPOINT_DONE
                                                                   : CHECKPOINT_FAILED;
    if (code == CUDA_ERROR_NOT_SUPPORTED)
        (void)err_set(e, -ENOTSUP, "the driver refuses it, as for managed or exported memory");
    else if (code != CUDA_ERROR_OUT_OF_MEMORY)
        return CHECKPOINT_FAILED;
    return move_back(m, e) == CHECKPOINT_DONE ? CHECKPOINT_REFUSED : CHECKPOINT_FAILED;
}

/* Its parent is suspended or waits for this program, so its exit status is still there. */
static bool has_crashed(pid_t pid)
{
    struct proc_stat stat;
    if (!proc_stat_of(pid, &stat) || !stat.exiting || !WIFSIGNALED(stat.exit_status))
        return false;
    int sig = WTERMSIG(stat.exit_status);
    return sig == SIGSEGV || sig == SIGBUS || sig == SIGABRT || sig == SIGILL;
}

/* The driver runs code in each process, so a crash may be its fault. */
static enum checkpoint_result unless_crashed(const struct moves *m, enum checkpoint_result result,
                                             struct err *e)
{
    for (size_t i = 0; i < m->count; i++)
        if (has_crashed(m->pids[i])) {
            (void)err_set(e, -EIO, "process %d crashed during the driver's call", (int)m->pids[i]);
            return CHECKPOINT_FAILED;
        }
    return result;
}

enum checkpoint_result moves_out(const struct moves *m, struct err *e)
{
    return unless_crashed(m, move_out(m, e), e);
}

enum checkpoint_result moves_back(const struct moves *m, struct err *e)
{
    return unless_crashed(m, move_back(m, e), e);
}
