/*
 * linked_directories.h - finds the directories that a job in a snapshot will see as links.
 */
#ifndef DIVVY_HOST_SNAPSHOT_LINKED_DIRECTORIES_H
#define DIVVY_HOST_SNAPSHOT_LINKED_DIRECTORIES_H

#include "host/snapshot/project_files.h"

/*
 * Returns a list such as "data/, runs/ and 3 more", relative to the project's top, or NULL if there
 * are none. Hidden directories are left out, since they belong to tools. Caller frees.
 */
char *linked_directories_text(const struct project_files *p);

#endif
