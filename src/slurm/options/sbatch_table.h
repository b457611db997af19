/*
 * sbatch_table.h - the options of Slurm's sbatch, and what becomes of each here. Inside slurm/options/sbatch.c.
 */
#ifndef DIVVY_SLURM_OPTIONS_SBATCH_TABLE_H
#define DIVVY_SLURM_OPTIONS_SBATCH_TABLE_H

#include <stdbool.h>

enum sbatch_conversion {
    COPY_VALUE = 0, /* the same value under our name */
    OUTPUT,         /* the same, with signs that we do not have */
    EXPORT,         /* "ALL,A=1", "NONE" */
    TIME,           /* 0 and UNLIMITED: the longest that there is */
    BEGIN,          /* "now+60", "01/20/27-12:30" */
    DEPENDS,        /* a number alone is one to wait for */
    FLAG,           /* no value on either side */
    REQUEUE,        /* the same, and the last of them counts */
    NICE,           /* 100 where no number is given; below 0 it is ignored for all but root */
    GPUS,           /* GRES_COUNT: "2" or "a100:2" */
    GRES,           /* GRES_LIST: "gpu:2", "gpu:2g.20gb:1,tmpdisk:10" */
    MEM,            /* sbatch_resources.h */
    CPU_MEM,        /* the same for each CPU, or GPU */
    GPU_MEM,
    CPUS,
    GPU_CPUS,
    SIGNAL,    /* "B:USR1@60" */
    ONE,       /* only 1 makes sense here */
    TASKS,     /* so many processes srun starts */
    TASK_GPUS, /* the same for each of those */
    TASK_GRES,
    GPU_TASKS,   /* so many for each GPU */
    SOCKET_GPUS, /* and for each of those */
    SOCKET_GRES,
    SOCKETS, /* "2", "2:8:1" */
    MAIL_TYPE,
    MAIL_USER,
    OPEN_MODE,
    INVALID_DEPENDENCY,
    IGNORED_OPTION,
    IGNORED_FLAG,
    SUBMIT_FLAG, /* a flag for sbatch itself, which looks for it */
};

struct sbatch_option {
    const char *name;
    char letter;
    const char *ours; /* or what is nearest; NULL: nothing is */
    enum sbatch_conversion how;
};

/*
 * The option that a word names: "--mem=4G", "-c4", or an abbreviation of one alone. *ret_value is
 * what stands in the same word, or NULL. NULL: sbatch has none of that name.
 */
const struct sbatch_option *sbatch_find(const char *word, const char **ret_value);

/* The name that is spelled nearest to that of a word that names none; NULL: none is near. */
const char *sbatch_suggest_name(const char *word);

bool sbatch_takes_value(const struct sbatch_option *k);

/* Do two options say the same thing, so that only one of them can count? */
bool sbatch_same_setting(const struct sbatch_option *a, const struct sbatch_option *b);

#endif
