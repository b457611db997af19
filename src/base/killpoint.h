/*
 * killpoint.h - named crash-injection points for recovery tests.
 *
 * Divvy must survive the death of any of its processes at any instruction. Random kills rarely hit
 * the critical windows, so those are named, and tests/e2e/recovery/test_kill.py kills at each one
 * in each scenario. That test fails if no scenario reaches a point.
 *
 *     store_commit(s, e);
 *     KILLPOINT(COMMITTED);
 *
 * The macro is empty unless the build has -Dkillpoints=true, which releases never do. In such a
 * build, DIVVY_KILL names a control directory:
 *
 *     DIR/NAME     each pass of NAME removes one byte; the process that removes the
 *                  last deletes the file and dies by SIGKILL, so a restart survives
 *     DIR/passed   if it exists, each pass appends the point's name and the PID
 *     DIR/killed   each death appends the point's name and the PID
 *
 * To add a point, list it here and put a KILLPOINT in the code.
 */
#ifndef DIVVY_BASE_KILLPOINT_H
#define DIVVY_BASE_KILLPOINT_H

/* clang-format off */
#define KILLPOINTS(X)                                                                              \
    /* divvyd: startup */                                                                          \
    X(MIGRATE_WRITTEN)   /* the upgrade's copy is on disk under its temporary name */              \
    X(MIGRATE_COPIED)    /* the copy has its name; the database is unchanged */                    \
    X(MIGRATE_STEP)      /* a statement of a migration executed; not committed */                  \
    X(MIGRATE_COMMITTED) /* the new format is on disk; the log is not merged */                    \
    X(STORE_OPENED)      /* database open, nothing loaded */                                       \
    X(LOADED)            /* state loaded; no child started, no job directory scanned */            \
    X(SWEPT)             /* job directories scanned; not committed */                              \
    X(CUT_RECOVERED)     /* outcome of an interrupted MIG step found; not committed */             \
    /* divvyd: loop iteration */                                                                   \
    X(COMMIT)            /* about to commit */                                                     \
    X(COMMITTED)         /* on disk; no response sent, no action started */                        \
    X(ANSWERED)          /* one of the iteration's responses sent */                               \
    /* divvyd: MIG reconfiguration */                                                              \
    X(STEP_SEND)         /* journaled as sent, but not sent */                                     \
    X(STEP_SENT)         /* sent to the `act` child */                                             \
    X(STEP_RESULT)       /* result received, not recorded */                                       \
    X(SERVICES_OWED)     /* services to stop recorded; none stopped */                             \
    X(SERVICE_CALLED)    /* a service stopped or restarted; not recorded */                        \
    X(JOURNAL_TAKEN)     /* a command's journal imported; its file still exists */                 \
    X(REBOOTS_TAKEN)     /* pending reboots imported; their file still exists */                   \
    /* divvyd: an attempt */                                                                       \
    X(LAUNCH)            /* no job directory yet */                                                \
    X(FOLDER_FILLED)     /* job directory written under its temporary name */                      \
    X(FOLDER_MADE)       /* job directory renamed; no supervisor yet */                            \
    X(SUPERVISOR_MADE)   /* supervisor spawned */                                                  \
    X(STARTED_READ)      /* `started` read; not committed */                                       \
    X(STOP)              /* stop committed; its file not written */                                \
    X(STOP_WRITTEN)                                                                                \
    X(PAUSE)             /* a step of a pause committed; `pause` not written */                    \
    X(PAUSE_WRITTEN)                                                                               \
    X(EXIT_READ)         /* `exit` read; not committed */                                          \
    X(FOLDER_REMOVE)     /* end committed; the job directory still exists */                       \
    X(FOLDER_RENAMED)    /* job directory renamed, not yet removed */                              \
    X(FOLDER_REMOVED)                                                                              \
    /* divvyd: a service */                                                                        \
    X(SERVICE_STEPPED)   /* replicas started, drained or stopped; not committed */                 \
    X(SERVICE_LINKED)    /* links updated; no replica asked to drain or signalled yet */           \
    /* divvyd --child */                                                                           \
    X(ACT_STEP)          /* step received, not executed */                                         \
    X(ACT_DONE)          /* step executed, not reported */                                         \
    X(WATCH_LOOK)        /* about to take a snapshot */                                            \
    X(WATCH_TOLD)        /* half of the snapshot sent */                                           \
    /* divvy-supervise */                                                                          \
    X(LAUNCHER_ASKED)    /* request received; no supervisor yet */                                 \
    X(LAUNCHER_FORKED)   /* supervisor running */                                                  \
    X(SUPERVISE_LOCKED)  /* lock held, nothing read */                                             \
    X(SUPERVISE_TREE)    /* cgroup and device filter exist; no task yet */                         \
    X(SUPERVISE_HELD)    /* tasks forked and waiting; `started` not written */                     \
    X(SUPERVISE_STARTED) /* `started` on disk; tasks waiting */                                    \
    X(SUPERVISE_LETGO)   /* tasks running */                                                       \
    X(SUPERVISE_OUT)     /* a paused job's GPU memory is in RAM; `pause-state` not written */      \
    X(SUPERVISE_BACK)    /* it is on the GPU again; `pause-state` not written */                   \
    X(SUPERVISE_OVER)    /* no process left; `exit` not written */                                 \
    X(SUPERVISE_EXIT)    /* `exit` is on disk */                                                   \
    /* divvy backup; used by tests/e2e/recovery/test_backup_command.py */                          \
    X(BACKUP_WRITTEN)    /* a copy is on disk under its temporary name */                          \
    X(BACKUP_STAGED)     /* the copy to restore is checked; not confirmed */                       \
    X(BACKUP_LOCKED)     /* divvyd has closed the database */                                      \
    X(BACKUP_KEPT)       /* the old database is saved */                                           \
    X(BACKUP_MERGED)     /* its log is merged into it */                                           \
    X(BACKUP_CLEARED)    /* its log is removed */                                                  \
    X(BACKUP_SWAPPED)    /* the new database is in place */                                        \
    /* layout changes without divvyd; used by tests/e2e/layout/test_layout_kill.py */              \
    X(APPLY_PLANNED)     /* plan journaled; no step begun */                                       \
    X(APPLY_BEGUN)       /* step journaled as begun, not executed */                               \
    X(APPLY_DONE)        /* step executed, not journaled as done */                                \
    X(APPLY_JOURNALED)   /* step executed and journaled */                                         \
    X(APPLY_ASIDE)       /* pending reboots on disk; the journal still exists */                   \
    X(APPLY_OVER)        /* all steps done; the journal still exists */                            \
    X(APPLY_CLOSED)      /* journal removed; result not reported */
/* clang-format on */

enum killpoint {
#define X(name) KILLPOINT_##name,
    KILLPOINTS(X)
#undef X
};

#ifdef DIVVY_KILLPOINTS
void killpoint_pass(enum killpoint point);
#define KILLPOINT(name) killpoint_pass(KILLPOINT_##name)
#else
#define KILLPOINT(name) ((void)0)
#endif

#endif
