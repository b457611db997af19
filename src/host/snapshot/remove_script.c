#include "host/snapshot/remove_script.h"

#include "base/text.h"

static const char beginning[] =
    "#!/bin/sh\n"
    "# Removes this snapshot, unless a job needs it or it still holds results.\n"
    "cd -P \"$(dirname \"$0\")\" && [ -f manifest ] || exit 1\n"
    "refuse() { printf '%s is kept: %s\\n' \"$PWD\" \"$1\" >&2; exit 1; }\n"
    "[ -O manifest ] || refuse \"it is another user's, whose jobs may need it\"\n";

/* A job of the snapshot has $needle in its JSON. */
static const char queue_check[] =
    "queue=$(divvy queue --mine --json) || [ ! -d local ] ||\n" /* --host needs no local queue */
    "    refuse 'the queue cannot be read, and a job in it may need the snapshot'\n"
    "if printf %s \"$queue\" | grep -oE '\"id\": ?[0-9]+' | grep -oE '[0-9]+' |\n"
    "    xargs -r divvy show --json | grep -qF \"$needle\"; then\n"
    "    refuse 'a job in the queue needs it'\n"
    "fi\n"
    "for server in servers/*; do\n"
    "    [ -d \"$server\" ] || continue\n"
    "    set -- --host \"${server#*/}\" --json\n"
    "    jobs=$(divvy \"$@\" queue --mine) || refuse \"$2 does not say whether a job needs it\"\n"
    "    if printf %s \"$jobs\" | grep -oE '\"id\": ?[0-9]+' | grep -oE '[0-9]+' |\n"
    "        xargs -r divvy \"$@\" show | grep -qF \"$needle\"; then\n"
    "        refuse \"a job on $2 needs it\"\n"
    "    fi\n"
    "done\n";

static const char linked_setup[] = "exec 9>>in-use\n"
                                   "flock -n 9 || refuse 'a job is running in it'\n"
                                   "needle=/${PWD##*/}/tree\n";

/* Whatever a job has written has a later change time than the manifest, which is written last. */
static const char linked_removal[] =
    "[ ! -e since ] || refuse \"it may hold results; the next job in it moves them to the "
    "project:\n"
    "divvy run --chdir '$PWD/tree' -- true\"\n"
    "results=$(find . -name __pycache__ -prune -o -path ./replaced -prune -o \\\n"
    "    -type f -cnewer manifest \\\n"
    "    ! -path ./in-use ! -path ./busy ! -path ./manifest -print) || refuse 'it cannot be read'\n"
    "[ -z \"$results\" ] || refuse \"move these results out of it first:\n"
    "$results\"\n"
    "exec 9>&-\n"
    "rm -rf \"$PWD\"\n";

static const char frozen_setup[] = "needle=/${PWD##*/}\\\"\n";

static const char frozen_removal[] =
    "edits=$([ ! -e kept ] || find \"$PWD/kept\" -type f) || refuse 'it cannot be read'\n"
    "[ -z \"$edits\" ] || refuse \"its jobs replaced these edits; move or delete them first:\n"
    "$edits\"\n"
    "rm -rf \"$PWD\"\n";

char *snapshot_remove_script(bool freezes)
{
    return text_fmt("%s%s%s%s", beginning, freezes ? frozen_setup : linked_setup, queue_check,
                    freezes ? frozen_removal : linked_removal);
}
