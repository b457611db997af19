/*
 * Migration 8. An attempt stores the stop that divvyd has asked for (core/job/stop.h), and its pause. A
 * job stores that it has run, and for how long. A task that has started can have a spec of its own.
 *
 * For a job that is being stopped during the upgrade, only the last clause of its reason shows the rule.
 */
#include "daemon/store/migration/schema.h"

/* clang-format off */
#define CAUSE(key) "iif(json_valid(facts), json_extract(facts, '$.why[#-1]." key "'), NULL)"

/* A requested rerun, which is 2, replaces a stop that preempts, and leaves the reason as it is. */
#define RULE                                                                                       \
    "CASE iif(requeue = 2 AND verdict = 'preempted', 'requeued', " CAUSE("code") ")"               \
    " WHEN 'cancelled' THEN 'cancel' WHEN 'requeued' THEN 'requeue'"                               \
    " WHEN 'preempted' THEN 'preemption' WHEN 'moving' THEN 'move'"                                \
    " WHEN 'recall_missed' THEN 'recall' WHEN 'overtime' THEN 'overtime'"                          \
    " WHEN 'over_share' THEN 'gpu_share' WHEN 'idle' THEN 'idle'"                                  \
    " WHEN 'shim_bypassed' THEN 'shim_bypass' WHEN 'slice_gone' THEN 'gpu_fault'"                  \
    " WHEN 'mps_fault' THEN 'mps_fault' WHEN 'mps_failed' THEN 'mps_fault' ELSE '' END"
#define FOR_JOB "coalesce(CAST(" CAUSE("job") " AS INTEGER), 0)"

/* An attempt after which the job was requeued has no outcome. */
#define EARLIER_RUNS                                                                               \
    " FROM attempts WHERE job_id = id AND started_wall_us > 0 AND attempts.ended_wall_us > 0"      \
    " AND outcome IS NULL AND coalesce(exit, '') NOT LIKE '{\"kind\":\"not started\"%'"

const char migration_8[] =
    "CREATE TABLE task_specs ("
    " job_id INTEGER PRIMARY KEY REFERENCES jobs (id) ON DELETE CASCADE,"
    TEXT("spec") "," /* as in `specs` */
    " environment BLOB CHECK (typeof(environment) IN ('blob', 'null'))," /* as in `environments` */
    TEXT("changes") " DEFAULT '[]');" /* JSON: the changes that named the task, oldest first */

    "UPDATE jobs SET facts = json_set(iif(facts = '', '{}', facts), '$.has_run', json('true'),"
    " '$.past_run_us', (SELECT sum(max(attempts.ended_wall_us - started_wall_us, 0))" EARLIER_RUNS "))"
    " WHERE id BETWEEN ?1 AND ?2 AND (attempt > 1 OR state IN ('pending', 'cancelled'))"
    " AND (facts = '' OR json_valid(facts)) AND EXISTS (SELECT 1" EARLIER_RUNS ");"

    "ALTER TABLE attempts ADD COLUMN" TEXT("pause") " DEFAULT '';" /* JSON; '': none yet */
    "ALTER TABLE attempts ADD COLUMN" TEXT("stop_rule") " DEFAULT '';" /* '': none */
    "ALTER TABLE attempts ADD COLUMN" INTEGER("stop_for_job") " DEFAULT 0;"
    "ALTER TABLE attempts ADD COLUMN" INTEGER("stop_for_host") " DEFAULT 0;"
    "ALTER TABLE attempts ADD COLUMN" INTEGER("stop_final") " DEFAULT 0;"

    "UPDATE attempts SET (stop_rule, stop_for_job, stop_for_host) ="
    " (SELECT " RULE ", " FOR_JOB ", " CAUSE("code") " IS 'overtime' AND NOT " FOR_JOB
    " FROM jobs WHERE id = job_id) WHERE (job_id, attempt) IN"
    " (SELECT id, attempt FROM jobs WHERE ended_wall_us IS NULL AND state = 'ending');";
/* clang-format on */
