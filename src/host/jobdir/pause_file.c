#include "host/jobdir/pause_file.h"

#include <string.h>
#include <unistd.h>

#include "base/file.h"
#include "host/jobdir/spec_json.h"

#define FILE_BYTES_MAX 16384

#define REQUEST(member) JSON_AT(struct jobdir_pause, member)
static const struct json_row request_rows[] = {
    { "serial", REQUEST(serial), JSON_REQUIRED },
    { "suspended", REQUEST(suspended) },
    { "by_owner", REQUEST(by_owner) },
    { "keeps_gpu", REQUEST(keeps_gpu) },
    { "note", REQUEST(note) },
    { "out", REQUEST(out) },
    { "pids", JSON_ARRAY_AT(struct jobdir_pause, pids, pid_count) },
    { "gpu_minor", REQUEST(gpu_minor) },
    { "gpu_bytes", REQUEST(gpu_bytes) },
    { "other_copies_bytes", REQUEST(other_copies_bytes) },
    { "ram_max_bytes", REQUEST(ram_max_bytes) },
    { NULL },
};

#define STATE(member) JSON_AT(struct jobdir_pause_state, member)
static const struct json_row state_rows[] = {
    { "serial", STATE(serial), JSON_REQUIRED },
    { "out", STATE(out) },
    { "failed", STATE(failed) },
    { "cause", STATE(cause) },
    { "left_boot_us", STATE(left_boot_us) },
    { "off_us", STATE(off_us) },
    { "ram_bytes", STATE(ram_bytes) },
    { NULL },
};

static bool read_rows(int dir, const char *name, const struct json_row *rows, void *object)
{
    auto_free char *data = NULL;
    auto_json json_t *j = NULL;
    size_t len = 0;
    return file_read(dir, name, FILE_BYTES_MAX, &data, &len, NULL) >= 0 &&
           json_parse(data, len, name, &j, NULL) >= 0 &&
           json_table_read(rows, j, name, FIELDS_LENIENT, object, NULL) >= 0;
}

int jobdir_write_pause(int dir, const struct jobdir_pause *p, struct err *e)
{
    return jobdir_replace_json(dir, "pause", jobdir_versioned_json(request_rows, p), e);
}

struct jobdir_pause jobdir_read_pause(int dir)
{
    struct jobdir_pause p = {};
    if (read_rows(dir, "pause", request_rows, &p))
        return p;
    bool paused = faccessat(dir, "paused", F_OK, 0) == 0;
    return (struct jobdir_pause){ .suspended = paused, .by_owner = paused, .keeps_gpu = paused };
}

int jobdir_write_pause_state(int dir, const struct jobdir_pause_state *s, struct err *e)
{
    return jobdir_replace_json(dir, "pause-state", jobdir_versioned_json(state_rows, s), e);
}

struct jobdir_pause_state jobdir_read_pause_state(int dir)
{
    struct jobdir_pause_state s = {};
    return read_rows(dir, "pause-state", state_rows, &s) ? s : (struct jobdir_pause_state){};
}
