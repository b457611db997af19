/* Entry point of the Slurm-compatible commands: dispatches on the program name. */
#include "base/fds.h"
#include "cmd/slurm/command.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>

#include "base/file.h"
#include "base/macros.h"
#include "client/command/advice.h"

static const struct {
    const char *name;
    int (*run)(int argc, char **argv);
} commands[] = {
    { "sacct", command_sacct },     { "sacctmgr", command_sacctmgr },
    { "salloc", command_salloc },   { "sbatch", command_sbatch },
    { "scancel", command_scancel }, { "scontrol", command_scontrol },
    { "sinfo", command_sinfo },     { "squeue", command_squeue },
    { "srun", command_srun },       { "sshare", command_sshare },
};
#define COMMANDS ARRAY_LEN(commands)

static int run(int argc, char **argv)
{
    const char *name = file_base_name(argv[0]);
    for (size_t i = 0; i < COMMANDS; i++)
        if (strcmp(commands[i].name, name) == 0) {
            command_name = commands[i].name;
            return commands[i].run(argc, argv);
        }
    (void)fputs("Run this program under the name of a Slurm command:", stderr);
    for (size_t i = 0; i < COMMANDS; i++)
        (void)fprintf(stderr, " %s", commands[i].name);
    (void)fputc('\n', stderr);
    return EXIT_FAILURE;
}

int main(int argc, char **argv)
{
    fds_reserve_standard();
    advice_needs_terminal = true;
    (void)signal(SIGPIPE, SIG_IGN);                    /* cannot fail */
    if (argc > 1 && strstr(argv[0], "slurm-commands")) /* slurm-commands squeue ... */
        return run(argc - 1, argv + 1);
    return argc > 0 ? run(argc, argv) : EXIT_FAILURE;
}
