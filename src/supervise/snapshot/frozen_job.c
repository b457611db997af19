#include "supervise/snapshot/frozen_job.h"

#include <sys/socket.h>

#include "base/cleanup.h"
#include "base/environment.h"
#include "base/file.h"
#include "base/strv.h"
#include "base/timed_child.h"
#include "core/job/start/start_retry.h"
#include "host/snapshot/freeze/findings.h"
#include "host/snapshot/freeze/preload.h"
#include "host/snapshot/freeze/table.h"
#include "host/snapshot/project_files.h"
#include "supervise/attempt.h"
#include "supervise/task_child.h"

#define ANSWER_WAIT_MS 60000
#define COMMIT_DIGITS 12

/* A supervisor has one job. Both are NULL unless it is frozen. */
static char *library, *table;

/* The child's one message. */
struct answer {
    int result; /* -EAGAIN: the fault may pass */
    char error[JOB_NOTE_SIZE];
    char names[FROZEN_FINDINGS][JOB_NOTE_SIZE];
    char commit[COMMIT_DIGITS +
                1];       /* the snapshot's; "" if it has none, or the project is still there */
    uint8_t has_moved_on; /* otherwise git gave no answer */
};

typedef int child_fn(const struct jobdir_spec *s, struct answer *answer, struct err *e);

static const struct {
    const char *text;
    enum job_note_kind kind;
    const char *topic; /* so that a sweep has one line for it, whichever files its tasks name */
} notes[FROZEN_FINDINGS] = {
    [FOUND_REFUSED_WRITE] = { "the job could not write these files, because the disk of its "
                              "frozen copy refused the record of that",
                              JOB_NOTE_ADVICE, "frozen_refused_write" },
    [FOUND_KEPT_EDIT] = { "the job wrote or removed files that had changed after the submission",
                          JOB_NOTE_ADVICE, "frozen_kept_edit" },
    [FOUND_WRITTEN_BY_OTHER] = { "another frozen job wrote these settings, so this job got their "
                                 "current version from then on",
                                 JOB_NOTE_ADVICE, "frozen_written_by_other" },
    [FOUND_READ_CURRENT] = { "a program of the job read the current version of files that changed "
                             "after the submission",
                             JOB_NOTE_ADVICE, "frozen_read_current" },
    [FOUND_READ_SUBMITTED] = { "the job saw the submitted version of files that were changed or "
                               "removed since",
                               JOB_NOTE_ADVICE, "frozen_read_submitted" },
    [FOUND_NEW_MODULE] = { "these Python modules are new since the submission and not frozen, so "
                           "the job "
                           "may have imported them together with its frozen code",
                           JOB_NOTE_ADVICE, "frozen_new_module" },
    [FOUND_WRITTEN] = { "the job wrote or removed these files, so they are no longer frozen",
                        JOB_NOTE_DETAIL, "frozen_written" },
    [FOUND_UNREAD_FROZEN] = { "these frozen files were changed or removed after the submission, "
                              "and the job did not open their copies after that",
                              JOB_NOTE_ADVICE, FROZEN_TOPIC_UNUSED "_copy" },
    [FOUND_NOT_FROZEN] = { "these files are new or changed since the submission, and are not "
                           "frozen",
                           JOB_NOTE_DETAIL, FROZEN_TOPIC_UNUSED "_file" },
};

/* ---- the child ---- */

static bool may_pass(const struct frozen_snapshot *snapshot, int error)
{
    if (error == -ENOENT) /* if the project is there, its snapshot was removed */
        return !file_exists_under(snapshot->project, "/.git");
    return error != -EBADMSG && start_retry_is_host_error(-error);
}

static int read_verified(const struct jobdir_spec *s, struct frozen_snapshot *ret, struct err *e)
{
    int r = frozen_snapshot_read(s->job.freeze, ret, e);
    return r < 0 ? r : frozen_snapshot_verify(ret, e);
}

/* Git runs outside the job, so it gets none of the job's variables that can load code. */
static void compare_commits(const struct jobdir_spec *s, const struct frozen_snapshot *snapshot,
                            struct answer *answer)
{
    char **env = NULL;
    if (!snapshot->commit)
        return;
    environment_add(&env, "HOME", environment_find(s->job.env, "HOME")); /* for safe.directory */
    auto_free char *current = project_commit(snapshot->project, env);
    strv_free(env);
    if (text_same(current, snapshot->commit))
        return;
    (void)snprintf(answer->commit, sizeof answer->commit, "%.*s", COMMIT_DIGITS,
                   snapshot->commit); /* it fits */
    answer->has_moved_on = current != NULL;
}

static int prepare(const struct jobdir_spec *s, struct answer *answer, struct err *e)
{
    AUTO(frozen_snapshot) struct frozen_snapshot snapshot = {};
    if (freeze_preload_check(s->root, e) < 0)
        return -EAGAIN; /* as during an upgrade */
    int r = read_verified(s, &snapshot, e);
    if (r == 0)
        r = frozen_snapshot_write_table(&snapshot, table, e);
    if (r == 0)
        compare_commits(s, &snapshot, answer);
    return r < 0 && may_pass(&snapshot, r) ? -EAGAIN : r;
}

static int review(const struct jobdir_spec *s, struct answer *answer, struct err *e)
{
    AUTO(frozen_snapshot) struct frozen_snapshot snapshot = {};
    struct frozen_findings found;
    int verified = read_verified(s, &snapshot, e);
    int r = frozen_findings_collect(&snapshot, table, s->job.submit_wall_us, &found,
                                    verified < 0 ? NULL : e);
    for (size_t i = 0; i < FROZEN_FINDINGS; i++)
        text_fit(answer->names[i], sizeof answer->names[i], found.of[i].names.buf);
    frozen_findings_done(&found);
    (void)unlink(table); /* it may be gone with the snapshot */
    compare_commits(s, &snapshot, answer);
    if (verified < 0)
        return verified;
    return r < 0 ? r : freeze_preload_check(s->root, e);
}

static _Noreturn void run_child(const struct jobdir_spec *s, child_fn *work, int fd,
                                struct answer *answer)
{
    struct err e = ERR_INIT;
    int r = child_continue_as_user(s, fd, &e);
    answer->result = r < 0 ? r : work(s, answer, &e);
    text_fit(answer->error, sizeof answer->error, e.text);
    _exit(send(CHILD_KEPT_FD, answer, sizeof *answer, MSG_NOSIGNAL) < 0);
}

/* ---- the supervisor ---- */

static bool ask_child(const struct jobdir_spec *s, child_fn *work, struct answer *ret)
{
    AUTO(timed_child) struct timed_child child = TIMED_CHILD_INIT;
    if (timed_child_fork(&child, NULL) == 0)
        run_child(s, work, child.fd, ret);
    (void)timed_child_wait(&child, ANSWER_WAIT_MS); /* only the answer counts */
    if (!timed_child_read(&child, ret, sizeof *ret))
        return false;
    /* The sender has the user's ID. */
    ret->error[JOB_NOTE_SIZE - 1] = '\0';
    text_make_printable(ret->error);
    ret->commit[COMMIT_DIGITS] = '\0';
    for (size_t i = 0; i < FROZEN_FINDINGS; i++)
        ret->names[i][JOB_NOTE_SIZE - 1] = '\0';
    return true;
}

/* Caller frees. */
static struct answer *answer_of(const struct jobdir_spec *s, child_fn *work)
{
    struct answer *answer = mem_new(sizeof *answer);
    if (!ask_child(s, work, answer)) {
        memset(answer, 0, sizeof *answer);
        answer->result = -EAGAIN;
        text_fit(answer->error, sizeof answer->error, "its file system does not answer");
    }
    return answer;
}

static void forget(void)
{
    free(take_ptr(library));
    free(take_ptr(table));
}

/* A program may ask git at its start or at its end, so both are checked. Equal notes are added once. */
static void note_commit(struct attempt *a, const struct answer *answer)
{
    AUTO(text) struct text t = TEXT_INIT;
    if (!answer->commit[0])
        return;
    text_addf(&t, "the job was frozen at commit %s, with any uncommitted changes", answer->commit);
    if (answer->has_moved_on)
        text_add(&t, "; the project has moved to another commit, which git and experiment "
                     "trackers in the job may record instead");
    attempt_add_note(a, t.buf, answer->has_moved_on ? JOB_NOTE_ADVICE : JOB_NOTE_DETAIL);
}

int frozen_job_start(struct attempt *a, struct err *e)
{
    const struct jobdir_spec *s = a->spec;
    if (!s->job.freeze)
        return 0;
    int r = freeze_preload_provide(s->root, &library, e);
    if (r < 0) {
        a->later = s->may_wait;
        return r;
    }
    /* Servers that share the project have the same job IDs. */
    table = text_fmt("%s/job-%" PRIu64 "-%" PRId64, s->job.freeze, s->job_id, clock_now().wall_us);
    auto_free struct answer *answer = answer_of(s, prepare);
    if (answer->result >= 0) {
        note_commit(a, answer);
        return 0;
    }
    forget();
    if (answer->result != -EAGAIN && s->job.service[0])
        return err_set(e, -EBADMSG,
                       "the service's frozen copy is damaged or missing: %.150s; apply the service "
                       "again to make a new one",
                       answer->error);
    if (answer->result != -EAGAIN && s->job.has_run)
        return err_set(e, -EBADMSG,
                       "its frozen copy is damaged or missing: %.144s; restore it, or cancel the "
                       "job and resubmit it with --again and --freeze",
                       answer->error);
    if (answer->result != -EAGAIN)
        return err_set(e, -EBADMSG,
                       "the job's frozen copy is damaged or missing: %.150s; resubmit the job with "
                       "--again and --freeze",
                       answer->error);
    a->later = s->may_wait;
    return err_set(e, -EAGAIN, "cannot use the job's frozen copy: %.200s", answer->error);
}

void frozen_job_add_environment(char ***env)
{
    if (table)
        freeze_preload_add(env, library, table);
}

static void add_note(struct attempt *a, enum frozen_finding finding, const char *names)
{
    AUTO(text) struct text t = TEXT_INIT;
    text_addf(&t, "%s: %s", notes[finding].text, names);
    if (finding == FOUND_KEPT_EDIT)
        text_addf(&t, "; the changed versions are kept in %s/" FREEZE_KEPT, a->spec->job.freeze);
    attempt_put_note(a, (struct job_note){ .text = t.buf,
                                           .topic = notes[finding].topic,
                                           .kind = notes[finding].kind });
}

void frozen_job_finish(struct attempt *a)
{
    if (!table)
        return;
    auto_free struct answer *answer = answer_of(a->spec, review);
    forget();
    if (answer->result < 0) {
        auto_free char *text = text_fmt("the job may have read current files, because its frozen "
                                        "copy became unusable while it ran: %s",
                                        answer->error);
        attempt_add_note(a, text, JOB_NOTE_ADVICE);
    }
    note_commit(a, answer);
    for (enum frozen_finding i = 0; i < FROZEN_FINDINGS; i++)
        if (answer->names[i][0])
            add_note(a, i, answer->names[i]);
}
