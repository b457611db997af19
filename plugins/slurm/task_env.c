/* Sets CUDA_VISIBLE_DEVICES in a task's environment. */
#include "internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static void read_slices(char visible[ANSWER_SIZE])
{
    static const char name[] = "CUDA_VISIBLE_DEVICES=";
    char path[16], one[ANSWER_SIZE];
    for (int i = 0; i < 8; i++) {
        snprintf(path, sizeof path, "env.%d", i);
        if (divvy_value(step->answer, path, one, sizeof one) > 0 &&
            strncmp(one, name, sizeof name - 1) == 0)
            text_append(visible, ANSWER_SIZE, "%s", one + sizeof name - 1);
    }
}

/* Slurm's index counts only the GPUs that the task may open, and excludes Divvy's. */
static void add_whole_gpu(unsigned long index, char visible[ANSWER_SIZE])
{
    char path[96], value[64];
    for (unsigned i = 0;; i++) {
        snprintf(path, sizeof path, "other_gpus.%u.minor", i);
        if (divvy_value(step->answer, path, value, sizeof value) < 0)
            return;
        snprintf(path, sizeof path, "/dev/nvidia%s", value);
        if (access(path, R_OK) < 0 || index-- > 0)
            continue;
        snprintf(path, sizeof path, "other_gpus.%u.uuid", i);
        if (divvy_value(step->answer, path, value, sizeof value) > 0)
            text_append(visible, ANSWER_SIZE, ",%s", value);
        return;
    }
}

/* Appends the GPUs that Slurm itself allocated. False: there are none. */
static bool add_slurm_gpus(spank_t sp, char *list, char visible[ANSWER_SIZE])
{
    char ids[256], *rest = NULL;
    const char *name = step->id <= SLURM_MAX_NORMAL_STEP_ID ? "SLURM_STEP_GPUS" : "SLURM_JOB_GPUS";
    if (spank_getenv(sp, name, ids, sizeof ids) != ESPANK_SUCCESS)
        return false;
    for (char *gpu = strtok_r(list, ",", &rest); gpu; gpu = strtok_r(NULL, ",", &rest))
        if (*gpu >= '0' && *gpu <= '9')
            add_whole_gpu(strtoul(gpu, NULL, 10), visible);
        else
            text_append(visible, ANSWER_SIZE, ",%s", gpu);
    return true;
}

/* Keeps one device, as --gpu-bind=single does with Slurm's own GPUs. */
static void bind_task(spank_t sp, char visible[ANSWER_SIZE])
{
    int task = 0;
    unsigned devices = 1;
    for (const char *p = visible; (p = strchr(p, ',')); p++)
        devices++;
    spank_get_item(sp, S_TASK_ID, &task);
    char *own = visible;
    for (unsigned n = (unsigned)task / step->options.tasks_per_device % devices; n; n--)
        own += strcspn(own, ",") + 1;
    own[strcspn(own, ",")] = '\0';
    memmove(visible, own, strlen(own) + 1);
}

/*
 * Steps and jobs that this task submits copy its environment. They must inherit neither --slice nor
 * these devices: DIVVY_SLURM_DEVICES lets the plugin recognize a value that it set itself.
 */
int slurm_spank_task_init(spank_t sp, int argc, char **argv)
{
    char visible[ANSWER_SIZE] = "", present[ANSWER_SIZE] = "", inherited[ANSWER_SIZE] = "";
    (void)argc, (void)argv;
    if (step->outcome != READY)
        _exit(1); /* Slurm ignores the error of an optional plugin */
    spank_unsetenv(sp, "SLURM_SPANK_" OPTION_ENV);
    spank_unsetenv(sp, COMPONENTS_ENV);
    spank_getenv(sp, "CUDA_VISIBLE_DEVICES", present, sizeof present);
    spank_getenv(sp, DEVICES_ENV, inherited, sizeof inherited);
    spank_unsetenv(sp, DEVICES_ENV);
    if (inherited[0] && strcmp(present, inherited) == 0) {
        spank_unsetenv(sp, "CUDA_VISIBLE_DEVICES");
        present[0] = '\0';
    }
    read_slices(visible);
    if (!visible[0])
        return 0;
    if (!add_slurm_gpus(sp, present, visible) && step->options.tasks_per_device)
        bind_task(sp, visible);
    if (spank_setenv(sp, "CUDA_VISIBLE_DEVICES", visible, 1) != ESPANK_SUCCESS ||
        spank_setenv(sp, DEVICES_ENV, visible, 1) != ESPANK_SUCCESS)
        _exit(1);
    return 0;
}
