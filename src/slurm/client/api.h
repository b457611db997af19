/*
 * api.h - answers the job routes of divvyd's API from Slurm, inside the calling process.
 *
 * The commands thus format a cluster's jobs with the code that formats divvyd's. In a path, the
 * task of an array is named by its slurm_task_key (job_rows.h). Lists have only one page.
 *
 *     struct slurm_api *api = slurm_api_new();
 *     slurm_api_request(api, "GET", "/v1/jobs?fold=true", NULL, &response, e);
 *
 * Slurm has no notifications, so waiting polls squeue: twice a second at first, and then less often,
 * down to once in five seconds. Other requests for the same job reuse the last answer for as long.
 */
#ifndef DIVVY_SLURM_CLIENT_API_H
#define DIVVY_SLURM_CLIENT_API_H

#include "base/parse/json_fields.h"

struct slurm_api;

struct slurm_api *slurm_api_new(void);
void slurm_api_free(struct slurm_api *api); /* NULL is fine */

/*
 * Blocks. `body` may be NULL; the caller decrefs *ret. -ENOTSUP: Slurm has no equivalent of the
 * route. The other errors are those of client/rpc/client.h and program.h.
 */
int slurm_api_request(struct slurm_api *api, const char *method, const char *path, json_t *body,
                      json_t **ret, struct err *e);

#endif
