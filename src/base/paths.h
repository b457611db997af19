/*
 * paths.h - where a Divvy keeps its things, below its root ("/", or a private one).
 *
 *     auto_free char *path = file_under(root, PLACE_CONFIG);
 */
#ifndef DIVVY_BASE_PATHS_H
#define DIVVY_BASE_PATHS_H

#define PLACE_ETC "/etc/divvy"
#define PLACE_CONFIG PLACE_ETC "/divvy.yaml"

#define PLACE_STATE "/var/lib/divvy"         /* what must survive: the store */
#define PLACE_JOBS PLACE_STATE "/jobs"       /* folders of attempts (host/jobdir/jobdir.h) */
#define PLACE_LAYOUTS PLACE_STATE "/layouts" /* that people saved */

#define PLACE_RUN "/run/divvy"
#define PLACE_SOCKET PLACE_RUN "/divvyd.sock"
#define PLACE_SLURM_SYNC PLACE_RUN "/slurm-sync" /* touched after each successful round */
#define PLACE_ATTACH PLACE_RUN "/jobs" /* ID.ATTEMPT.sock of each supervisor that can be reached */

#endif
