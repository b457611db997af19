#include "host/mps/control.h"

#include <inttypes.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/file.h"
#include "base/macros.h"
#include "base/subprocess.h"
#include "base/text.h"

#define REPLY_BYTES 4096

char *mps_search_path(const char *driver_root)
{
    /* Debian installs the server in /usr/sbin. */
    static const char *const dirs[] = { "/usr/local/sbin", "/usr/local/bin", "/usr/sbin",
                                        "/usr/bin",        "/sbin",          "/bin" };
    AUTO(text) struct text path = TEXT_INIT;
    const char *own = getenv("PATH");
    for (size_t i = 0; i < ARRAY_LEN(dirs); i++) {
        auto_free char *dir = file_under(driver_root, dirs[i]);
        text_addf(&path, "%s%s", i ? ":" : "", dir);
    }
    if (text_same(driver_root, "/") && own && own[0])
        text_addf(&path, ":%s", own);
    return text_take(&path);
}

char *mps_find_control(const char *driver_root)
{
    auto_free char *path = mps_search_path(driver_root);
    return file_find_program(path, MPS_CONTROL_PROGRAM);
}

/* Commands go to standard input: the program ignores them as arguments. */
static int run(const struct mps_control *c, const char *command, char **ret_reply, struct err *e)
{
    AUTO(subprocess_result) struct subprocess_result end = SUBPROCESS_RESULT_INIT;
    auto_free char *program = text_dup(c->program);
    auto_free char *line = text_fmt("%s\n", command);
    char *const argv[] = { program, NULL };
    struct subprocess s = { .argv = argv,
                            .input = line,
                            .limit_us = c->limit_us,
                            .keep_bytes = REPLY_BYTES,
                            .tied = true };
    int r = subprocess_run(&s, &end, e);
    if (r < 0)
        return r;
    if (end.late)
        return err_set(e, -ETIMEDOUT, "the MPS control daemon does not answer %s", command);
    if (subprocess_check_result(&end, MPS_CONTROL_PROGRAM, e) < 0)
        return -ECONNREFUSED;
    if (ret_reply)
        *ret_reply = take_ptr(end.output);
    return 0;
}

static int unexpected(const char *command, const char *reply, struct err *e)
{
    /* NOLINTNEXTLINE(clang-analyzer-core.NonNullParamChecker): success sets the reply */
    return err_set(e, -EPROTO, "the reply to %s is \"%.*s\"", command, (int)strcspn(reply, "\n"),
                   reply);
}

static int query_pids(const struct mps_control *c, const char *command, struct mps_pids *ret,
                      struct err *e)
{
    auto_free char *reply = NULL;
    int r = run(c, command, &reply, e);
    return r == 0 && !mps_parse_pids(reply, ret) ? unexpected(command, reply, e) : r;
}

/* `percent` 0: any valid value. */
static int expect_percentage(const struct mps_control *c, const char *command, uint32_t percent,
                             struct err *e)
{
    auto_free char *reply = NULL;
    uint32_t tenths = 0;
    int r = run(c, command, &reply, e);
    if (r == 0 && (!mps_parse_percentage(reply, &tenths) || (percent && tenths != percent * 10)))
        return unexpected(command, reply, e);
    return r;
}

int mps_ping(const struct mps_control *c, struct err *e)
{
    return expect_percentage(c, "get_default_active_thread_percentage", 0, e);
}

static int set_percentage(const struct mps_control *c, uint32_t percent, struct err *e)
{
    auto_free char *set = text_fmt("set_default_active_thread_percentage %" PRIu32, percent);
    int r = run(c, set, NULL, e);
    if (r == 0)
        r = expect_percentage(c, "get_default_active_thread_percentage", percent, e);
    return r < 0 ? err_wrap(e, r, "cannot set %" PRIu32 "%% of the threads", percent) : 0;
}

/* Only whole numbers and device indexes work: "1.5G" becomes 1 MiB, and a UUID sets no limit. */
static int set_memory_limit(const struct mps_control *c, uint64_t mib, struct err *e)
{
    static const char get[] = "get_default_device_pinned_mem_limit 0";
    auto_free char *set = text_fmt("set_default_device_pinned_mem_limit 0 %" PRIu64 "M", mib);
    auto_free char *reply = NULL;
    int r = run(c, set, NULL, e);
    if (r == 0)
        r = run(c, get, &reply, e);
    if (r == 0 && !mps_reply_shows_limit(reply, mib))
        r = unexpected(get, reply, e);
    return r < 0 ? err_wrap(e, r, "cannot set a memory limit of %" PRIu64 " MiB", mib) : 0;
}

int mps_set_defaults(const struct mps_control *c, uint32_t thread_percent, uint64_t client_mib,
                     struct err *e)
{
    int r = set_percentage(c, thread_percent, e);
    return r == 0 && client_mib ? set_memory_limit(c, client_mib, e) : r;
}

int mps_start_server(const struct mps_control *c, uid_t uid, struct err *e)
{
    auto_free char *command = text_fmt("start_server -uid %u", (unsigned)uid);
    auto_free char *reply = NULL;
    int r = run(c, command, &reply, e);
    return r == 0 && text_starts(reply, "Insufficient") ? unexpected(command, reply, e) : r;
}

int mps_list_servers(const struct mps_control *c, struct mps_pids *ret, struct err *e)
{
    return query_pids(c, "get_server_list", ret, e);
}

/* Only a server that is ready reports its percentage. */
static int infer_state(const struct mps_control *c, pid_t server, struct err *e)
{
    auto_free char *command = text_fmt("get_active_thread_percentage %d", (int)server);
    auto_free char *reply = NULL;
    uint32_t tenths = 0;
    int r = run(c, command, &reply, e);
    if (r < 0)
        return r;
    if (mps_parse_percentage(reply, &tenths))
        return MPS_SERVER_ACTIVE;
    return mps_parse_server_state(reply) == MPS_SERVER_NOT_FOUND ? MPS_SERVER_NOT_FOUND
                                                                 : MPS_SERVER_NOT_READY;
}

int mps_server_state(const struct mps_control *c, pid_t server, struct err *e)
{
    auto_free char *command = text_fmt("get_server_status %d", (int)server);
    auto_free char *reply = NULL;
    int r = run(c, command, &reply, e);
    if (r < 0)
        return r;
    enum mps_server_state state = mps_parse_server_state(reply);
    return state == MPS_SERVER_NO_SUCH_COMMAND ? infer_state(c, server, e) : (int)state;
}

int mps_check_server_percentage(const struct mps_control *c, pid_t server, uint32_t thread_percent,
                                struct err *e)
{
    auto_free char *command = text_fmt("get_active_thread_percentage %d", (int)server);
    return expect_percentage(c, command, thread_percent, e);
}

int mps_list_clients(const struct mps_control *c, pid_t server, struct mps_pids *ret, struct err *e)
{
    auto_free char *command = text_fmt("get_client_list %d", (int)server);
    return query_pids(c, command, ret, e);
}

int mps_terminate_client(const struct mps_control *c, pid_t server, pid_t client, struct err *e)
{
    auto_free char *command = text_fmt("terminate_client %d %d", (int)server, (int)client);
    auto_free char *reply = NULL;
    int r = run(c, command, &reply, e); /* the reply is a CUDA result code */
    return r == 0 && !text_same(reply, "0\n") ? unexpected(command, reply, e) : r;
}

int mps_quit(const struct mps_control *c, unsigned wait_s, struct err *e)
{
    struct mps_control patient = { c->program, c->limit_us + wait_s * CLOCK_SECOND };
    auto_free char *command = text_fmt("quit -t %u", wait_s);
    int r = run(&patient, command, NULL, e);
    return r == -ECONNREFUSED ? 0 : r; /* status 1: no daemon, or a server had ended badly */
}
