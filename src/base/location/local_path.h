/*
 * local_path.h - looks at a path only as far as it is on the root file system.
 *
 * A network file system can hang, so a child process normally touches a user's paths. If the root
 * file system hangs, so does the caller, which may therefore look there itself.
 */
#ifndef DIVVY_BASE_LOCATION_LOCAL_PATH_H
#define DIVVY_BASE_LOCATION_LOCAL_PATH_H

/*
 * Returns a descriptor for local_path_find, or -1. It asks only the kernel's cache, so it never
 * blocks. An old kernel finds nothing, and none passes a mount point of any mount namespace.
 */
int local_path_open_directory(const char *absolute_path);

enum local_entry { LOCAL_UNKNOWN, LOCAL_ABSENT, LOCAL_PRESENT };

/* A symbolic link is present, wherever it leads. */
enum local_entry local_path_find(int dir, const char *name);

/* True only if neither the directory nor any above it has an entry of this name. */
bool local_path_lacks_upward(const char *absolute_path, const char *name);

#endif
