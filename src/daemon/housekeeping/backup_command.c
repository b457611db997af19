/* The part of `divvy backup` that needs SQLite and divvyd's parsers; see housekeeping.h. */
#include "daemon/housekeeping/housekeeping.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>

#include "base/disk_space.h"
#include "base/file.h"
#include "base/parse/json_fields.h"
#include "base/paths.h"
#include "base/text.h"
#include "daemon/store/backups/copies.h"
#include "daemon/store/backups/restore.h"
#include "daemon/store/recovery/live_copies.h"

static void reply(const json_t *j)
{
    /* If the command is gone, its confirmation does not arrive either. */
    (void)json_dumpf(j, stdout, JSON_COMPACT);
    (void)putchar('\n');
    (void)fflush(stdout);
}

static int list(const char *dir, json_t *result, struct err *e)
{
    json_t *copies = NULL;
    int r = backup_list(dir, &copies, e);
    if (r == 0)
        json_put(result, "backups", copies);
    return r;
}

static int create(const char *dir, const char *file, store_check_fn check, json_t *result,
                  struct err *e)
{
    auto_free char *path = NULL;
    int r = backup_create(dir, file, check, &path, e);
    if (r == 0)
        json_put(result, "backup", backup_describe(path));
    return r;
}

static int stage(struct restore *restore, const char *file, store_check_fn check, json_t *plan,
                 struct err *e)
{
    int r = restore_stage(restore, file, check, e);
    if (r < 0)
        return err_wrap(e, r, "cannot restore %s", file);
    json_put(plan, "backup", backup_describe(file));
    return 0;
}

static int stage_newest(struct restore *restore, const char *dir, store_check_fn check,
                        json_t *plan, struct err *e)
{
    auto_json json_t *copies = NULL;
    json_t *skipped = json_object_get(plan, "skipped");
    int r = backup_list(dir, &copies, e);
    if (r < 0)
        return r;
    for (size_t i = 0; i < json_array_size(copies); i++) {
        const json_t *copy = json_array_get(copies, i);
        if (!backup_is_candidate(copy))
            continue;
        r = stage(restore, json_get_text(copy, "file"), check, plan, e);
        if (r == 0 || disk_is_full_error(r))
            return r;
        json_add(skipped, json_string(e->text));
    }
    return err_set(e, r < 0 ? -EILSEQ : -ENOENT,
                   "there is no %sbackup in %s/backup; name a copy of your own: divvy backup "
                   "restore FILE",
                   r < 0 ? "usable " : "", dir);
}

static int restore(const char *root, const char *file, store_check_fn check, json_t *result,
                   struct err *e)
{
    AUTO_PTR(restore_free) struct restore *work = NULL;
    auto_free char *replaced = NULL;
    auto_free char *dir = file_under(root, PATH_STATE_DIR);
    auto_free char *live_dir = file_under(root, PATH_RUN_DIR "/" LIVE_DIR_NAME);
    json_put(result, "skipped", json_array());
    int r = restore_begin(dir, live_dir, &work, e);
    if (r == 0)
        r = file ? stage(work, file, check, result, e) : stage_newest(work, dir, check, result, e);
    if (r < 0)
        return r;
    restore_preview(work, check, result);
    reply(result);
    (void)json_object_clear(result); /* it is an object */
    if (getchar() != 'y')
        return err_set(e, -ECANCELED, "nothing was changed");
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL); /* an interrupted command must not go on unseen */
    r = restore_commit(work, result, &replaced, e);
    if (r == 0)
        json_put_text(result, "replaced", replaced);
    return r;
}

int housekeeping_backup_command_main(const char *root, const char *request, store_check_fn check)
{
    struct err e = ERR_INIT;
    auto_json json_t *result = json_object();
    auto_free char *dir = file_under(root, PATH_STATE_DIR);
    const char *colon = strchr(request, ':');
    const char *file = colon ? colon + 1 : NULL;
    (void)signal(SIGPIPE, SIG_IGN); /* the working files must be removed */
    (void)signal(SIGXFSZ, SIG_IGN); /* likewise */
    int r = text_starts(request, "create")    ? create(dir, file, check, result, &e)
            : text_starts(request, "restore") ? restore(root, file, check, result, &e)
                                              : list(dir, result, &e);
    if (r < 0) {
        json_put_i64(result, "errno", -r);
        json_put_text(result, "error", e.text);
    }
    reply(result);
    return r < 0 ? EXIT_FAILURE : EXIT_SUCCESS;
}
