/*
 * paths.h - where a Divvy keeps its things, below its root ("/", or a private one).
 *
 *     auto_free char *path = file_under(root, PATH_CONFIG_FILE);
 */
#ifndef DIVVY_BASE_PATHS_H
#define DIVVY_BASE_PATHS_H

#define PATH_ETC_DIR "/etc/divvy"
#define PATH_CONFIG_FILE PATH_ETC_DIR "/divvy.yaml"

#define PATH_STATE_DIR "/var/lib/divvy"            /* what must survive: the store */
#define PATH_JOBS_DIR PATH_STATE_DIR "/jobs"       /* folders of attempts (host/jobdir/jobdir.h) */
#define PATH_LAYOUTS_DIR PATH_STATE_DIR "/layouts" /* that people saved */

#define PATH_RUN_DIR "/run/divvy"
#define PATH_DAEMON_SOCKET PATH_RUN_DIR "/divvyd.sock"
#define PATH_SLURM_SYNC PATH_RUN_DIR "/slurm-sync" /* touched after each successful round */
#define PATH_ATTACH_DIR                                                                            \
    PATH_RUN_DIR "/jobs" /* ID.ATTEMPT.sock of each supervisor that can be reached */

#endif
