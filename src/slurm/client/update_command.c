#include "slurm/client/update_command.h"

#include <errno.h>
#include <inttypes.h>

#include "base/clock.h"
#include "base/parse/string_table.h"
#include "base/strv.h"
#include "slurm/client/submit_command.h"

/* Not --cpus: Slurm would change neither the job's total nor its SLURM_CPUS_PER_TASK. */
int slurm_update_check_option(const char *name, bool cleared, struct err *e)
{
    static const char *const removable[] = { "time", "begin", "dependency", "nice", "qos" };
    static const char *const others[] = { "gpus", "slice",   "gpu-mem", "tasks",     "array",
                                          "name", "account", "mem",     "no-requeue" };
    bool changeable = STRING_TABLE_FIND(name, others) >= 0;
    if (STRING_TABLE_FIND(name, removable) >= 0 || (changeable && !cleared))
        return 0;
    return err_set(e, -EINVAL, "--%s cannot be %s on a Slurm cluster", name,
                   changeable ? "removed" : "changed");
}

int slurm_update_read(json_t *change, struct job_spec *ret, struct err *e)
{
    char *command[] = { (char *)"true", NULL };
    const struct job_spec blank = { .name = command[0],
                                    .cwd = (char *)"/",
                                    .argv = command,
                                    .array = (char *)"0",
                                    .request.count = 1 };
    int r = job_change_apply(&blank, change, ret, e);
    return r < 0 ? r : slurm_command_check(ret, e);
}

static void add_amount(char ***argv, const char *prefix, uint64_t amount, uint64_t unit)
{
    strv_add_take(argv, text_fmt("%s%" PRIu64, prefix, (amount + unit - 1) / unit));
}

void slurm_update_add_settings(char ***argv, const json_t *change, const struct job_spec *values)
{
    if (values->limit_us)
        add_amount(argv, "TimeLimit=", (uint64_t)values->limit_us, CLOCK_MINUTE);
    else if (job_change_has(change, "limit_us"))
        strv_add(argv, "TimeLimit=UNLIMITED");
    if (values->begin_wall_us)
        add_amount(argv, "StartTime=uts", (uint64_t)values->begin_wall_us, CLOCK_SECOND);
    else if (job_change_has(change, "begin_wall_us"))
        strv_add(argv, "StartTime=now");
    if (values->mem_bytes)
        add_amount(argv, "MinMemoryNode=", values->mem_bytes == JOB_MEM_ALL ? 0 : values->mem_bytes,
                   1 << 20);
    if (values->no_requeue)
        strv_add(argv, "Requeue=0");
    if (values->account)
        strv_add_take(argv, text_fmt("Account=%s", values->account));
    if (job_change_has(change, "qos"))
        strv_add_take(argv, text_fmt("QOS=%s", values->qos ? values->qos : ""));
    if (job_change_has(change, "name"))
        strv_add_take(argv, text_fmt("JobName=%s", values->name));
    if (job_change_has(change, "nice"))
        add_amount(argv, "Nice=", values->nice, 1);
    if (job_change_has(change, "array")) /* "%4" */
        strv_add_take(argv, text_fmt("ArrayTaskThrottle=%s", json_get_text(change, "array") + 1));
}
