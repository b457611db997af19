#include "host/jobdir/output_result.h"

#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>

#include "base/file.h"
#include "base/parse/json_fields.h"
#include "base/parse/json_writer.h"
#include "core/output/log_error.h"
#include "host/jobdir/jobdir.h"

#define NAME "result"
#define FILE_BYTES_MAX 65536
#define TAIL_BYTES 32768 /* for a long line, or an error that a launcher's report follows */
#define CUT_MARK "..."   /* precedes a line whose start was not read */

static void add_tail(struct text *t, struct output_log log)
{
    struct stat st;
    if (log.fd < 0 || fstat(log.fd, &st) < 0 || !S_ISREG(st.st_mode))
        return;
    off_t from = job_output_tail_offset(st.st_size, log.start_bytes, TAIL_BYTES);
    size_t size = (size_t)(st.st_size - from);
    auto_free char *tail = mem_new(size + 1);
    ssize_t len = pread(log.fd, tail, size, from);
    if (len <= 0)
        return;
    bool is_cut = from > 0 && (uint64_t)from != log.start_bytes;
    if (is_cut && tail[0] != '\n')
        text_add(t, CUT_MARK);
    text_addn(t, tail, (size_t)len);
    text_add(t, "\n");
}

void output_result_find(struct output_log output, struct output_log errors, bool failed,
                        struct output_result *ret)
{
    AUTO(text) struct text t = TEXT_INIT;
    add_tail(&t, output);
    auto_free char *last_line = log_last_line(t.buf, t.len);
    if (failed)
        add_tail(&t, errors);
    auto_free char *error = failed ? log_find_error(t.buf, t.len, NULL) : NULL;
    text_fit(ret->last_line, sizeof ret->last_line, last_line ? last_line : "");
    text_fit(ret->error, sizeof ret->error, error ? error : "");
}

static void put_line(json_t *j, const char *key, const char *line)
{
    auto_free char *printable = text_ndup(line, OUTPUT_RESULT_LINE_SIZE - 1);
    text_make_printable(printable);
    if (printable[0])
        json_put_text(j, key, printable);
}

/* It needs no rename, because divvyd reads it only after the attempt has ended. */
int jobdir_write_result(int dir, const struct output_result *result, bool appended, struct err *e)
{
    auto_json json_t *j = json_object();
    json_t *lines = json_object();
    put_line(lines, "last_line", result->last_line);
    put_line(lines, "log_error", result->error);
    json_put_u64(j, "v", JOBDIR_VERSION);
    json_put(j, "lines", lines);
    json_put_bool(j, "appended", appended);
    auto_free char *data = json_write_compact(j);
    if (!data)
        return err_set(e, -ENOMEM, "cannot write " NAME ": no memory");
    auto_close int fd = openat(dir, NAME, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0)
        return err_sys(e, "cannot create " NAME);
    return file_write_all(fd, data, strlen(data), e);
}

json_t *jobdir_read_result(int dir, bool *ret_appended)
{
    auto_free char *data = NULL;
    auto_json json_t *j = NULL;
    size_t len = 0;
    if (file_read(dir, NAME, FILE_BYTES_MAX, &data, &len, NULL) < 0)
        return NULL;
    if (json_parse(data, len, NAME, &j, NULL) < 0)
        return NULL;
    *ret_appended = json_is_true(json_object_get(j, "appended"));
    return json_incref(json_object_get(j, "lines"));
}
