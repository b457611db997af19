/* The commands of the simulated MPS control daemon. A refusal is output, not an exit status. */
#include "sim/mps/daemon.h"

#include <inttypes.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/macros.h"
#include "host/cuda/cuda.h"

#define WORDS_MAX 4
#define STATUS_BRANCH 550 /* drivers of branch 535 have no get_server_status */

struct command {
    struct mps_daemon *daemon;
    struct mps_connection *from;
    const char *const *args;   /* after the name and the server's PID; "" past the end */
    struct mps_limits *limits; /* the server's, or the defaults */
    struct text *reply;
};

/* ---- limits ---- */

static void get_percentage(const struct command *c)
{
    text_addf(c->reply, "%.1f\n", c->limits->thread_percent);
}

static void set_percentage(const struct command *c)
{
    double percent = strtod(c->args[0], NULL);
    if (percent > 0 && percent <= 100)
        c->limits->thread_percent = percent;
    else
        mps_log(c->daemon, "Control", "Invalid percentage, expected between (0.0, 100.0]");
    get_percentage(c);
}

static uint64_t *limit_of(const struct command *c)
{
    uint64_t device = 0;
    bool valid = text_parse_u64(c->args[0], 0, MPS_DEVICES_MAX - 1, "device", &device, NULL) == 0;
    return valid ? &c->limits->mem_mib[device] : NULL;
}

static void get_memory(const struct command *c)
{
    const uint64_t *mib = limit_of(c);
    if (!mib || !*mib)
        mps_log(c->daemon, "Control", "No default pinned memory limit set for the device!");
    else if (*mib >= 1024)
        text_addf(c->reply, "%" PRIu64 "G\n", *mib / 1024);
    else
        text_addf(c->reply, "%" PRIu64 "M\n", *mib);
}

/* Only a G directly after the digits counts, so "1.5G" is 1 MiB and "banana" is no limit. */
static void set_memory(const struct command *c)
{
    char *unit = NULL;
    uint64_t n = strtoull(c->args[1], &unit, 10), *mib = limit_of(c);
    if (mib)
        *mib = (n & UINT32_MAX) * (*unit == 'G' ? 1024 : 1);
}

static void get_priority(const struct command *c)
{
    text_addf(c->reply, "%u\n", c->daemon->priority);
}

static void set_priority(const struct command *c)
{
    if (text_same(c->args[0], "0") || text_same(c->args[0], "1"))
        c->daemon->priority = c->args[0][0] == '1';
    else
        text_add(c->reply, "Invalid priority value - must be 0 or 1!\n");
}

/* ---- servers and clients ---- */

static void list_servers(const struct command *c)
{
    if (c->daemon->server.pid)
        text_addf(c->reply, "%d\n", (int)c->daemon->server.pid);
}

static void get_status(const struct command *c)
{
    text_add(c->reply, !mps_server_is_ready(c->daemon) ? "INITIALIZING\n"
                       : c->daemon->server.faulted     ? "FAULT\n"
                                                       : "ACTIVE\n");
}

static void start_server(const struct command *c)
{
    uint64_t uid = 0;
    if (!text_same(c->args[0], "-uid") ||
        text_parse_u64(c->args[1], 0, UINT32_MAX - 1, "UID", &uid, NULL) < 0)
        text_add(c->reply, "A user id (UID) is required to start a new server\n");
    else if (uid != c->from->uid && c->from->uid != 0)
        text_addf(c->reply, "Insufficient privileges for UID %u\n", (unsigned)c->from->uid);
    else
        mps_server_start(c->daemon, (uid_t)uid);
}

static void shut_down_server(const struct command *c)
{
    c->daemon->server.shutting_down = true;
    if (text_same(c->args[0], "-f"))
        mps_server_stop(c->daemon);
}

static void list_clients(const struct command *c)
{
    for (size_t i = 0; i < MPS_CONNECTIONS_MAX; i++)
        if (c->daemon->connections[i].role == ROLE_CLIENT)
            text_addf(c->reply, "%d\n", (int)c->daemon->connections[i].pid);
}

static void list_device_clients(const struct command *c)
{
    if (!mps_client_count(c->daemon))
        return;
    text_add(c->reply, "[0]\n");
    list_clients(c);
}

static void list_processes(const struct command *c)
{
    const struct mps_daemon *d = c->daemon;
    text_add(c->reply, d->server.pid ? "PID       ID        SERVER\n" : "Server not found\n");
    for (size_t i = 0; i < MPS_CONNECTIONS_MAX; i++)
        if (d->connections[i].role == ROLE_CLIENT)
            text_addf(c->reply, "%-10d%-10zu%d\n", (int)d->connections[i].pid, i,
                      (int)d->server.pid);
}

static void terminate_client(const struct command *c)
{
    long pid = strtol(c->args[0], NULL, 10);
    for (size_t i = 0; i < MPS_CONNECTIONS_MAX; i++) {
        struct mps_connection *client = &c->daemon->connections[i];
        if (client->role != ROLE_CLIENT || client->pid != pid)
            continue;
        mps_client_fail(client, CUDA_ERROR_MPS_CLIENT_TERMINATED);
        mps_connection_close(client);
        text_add(c->reply, "0\n");
        return;
    }
    text_addf(c->reply, "Invalid process %ld!\n1\n", pid);
}

/* The reply follows when the daemon exits. */
static void quit(const struct command *c)
{
    struct mps_daemon *d = c->daemon;
    uint64_t seconds = 0;
    d->quitting = d->server.shutting_down = true;
    c->from->role = ROLE_QUITTER;
    if (text_same(c->args[0], "-t") &&
        text_parse_u64(c->args[1], 0, UINT32_MAX, "timeout", &seconds, NULL) == 0)
        d->force_boot_us = clock_now().boot_us + (int64_t)seconds * CLOCK_SECOND;
}

/* ---- dispatch ---- */

enum {
    OF_SERVER = 1 << 0,  /* the first argument is the server's PID */
    WHEN_READY = 1 << 1, /* there is no reply while it starts */
    PRIVILEGED = 1 << 2, /* only for root and the daemon's user */
};

static const struct command_entry {
    const char *name;
    void (*run)(const struct command *c);
    unsigned flags;
} commands[] = {
    { "get_server_list", list_servers, 0 },
    { "get_server_status", get_status, OF_SERVER },
    { "start_server", start_server, 0 },
    { "shutdown_server", shut_down_server, OF_SERVER | PRIVILEGED },
    { "get_client_list", list_clients, OF_SERVER },
    { "get_device_client_list", list_device_clients, 0 },
    { "ps", list_processes, 0 },
    { "terminate_client", terminate_client, OF_SERVER | PRIVILEGED },
    { "get_default_active_thread_percentage", get_percentage, 0 },
    { "set_default_active_thread_percentage", set_percentage, PRIVILEGED },
    { "get_active_thread_percentage", get_percentage, OF_SERVER | WHEN_READY },
    { "set_active_thread_percentage", set_percentage, OF_SERVER | WHEN_READY | PRIVILEGED },
    { "get_default_device_pinned_mem_limit", get_memory, 0 },
    { "set_default_device_pinned_mem_limit", set_memory, PRIVILEGED },
    { "get_device_pinned_mem_limit", get_memory, OF_SERVER | WHEN_READY },
    { "set_device_pinned_mem_limit", set_memory, OF_SERVER | WHEN_READY | PRIVILEGED },
    { "get_default_client_priority", get_priority, 0 },
    { "set_default_client_priority", set_priority, PRIVILEGED },
    { "quit", quit, PRIVILEGED },
};

static const struct command_entry *find_command(const struct mps_daemon *d, const char *name)
{
    bool old = d->machine && machine_branch(d->machine) < STATUS_BRANCH;
    for (size_t i = 0; i < ARRAY_LEN(commands); i++)
        if (text_same(commands[i].name, name) && !(old && commands[i].run == get_status))
            return &commands[i];
    return NULL;
}

static void run_for_server(const struct command_entry *entry, struct command *c)
{
    struct mps_daemon *d = c->daemon;
    long pid = strtol(*c->args++, NULL, 10);
    c->limits = &d->server.limits;
    if (!d->server.pid || pid != d->server.pid)
        text_addf(c->reply, "Server %ld not found\n", pid);
    else if ((entry->flags & WHEN_READY) && !mps_server_is_ready(d))
        mps_log(d, "Control", "Server %ld is <busy>", pid);
    else
        entry->run(c);
}

void mps_command_run(struct mps_daemon *d, struct mps_connection *from, char *line,
                     struct text *reply)
{
    const char *words[WORDS_MAX];
    char *rest = NULL;
    line[strcspn(line, "\n")] = '\0';
    mps_log(d, "Control", "Cmd:%s", line);
    for (size_t i = 0; i < WORDS_MAX; i++) {
        const char *word = strtok_r(i ? NULL : line, " \t", &rest);
        words[i] = word ? word : "";
    }
    const struct command_entry *entry = find_command(d, words[0]);
    struct command c = { d, from, words + 1, &d->defaults, reply };
    if (!entry && words[0][0])
        text_addf(reply, "Unknown command \"%.64s\"\n", words[0]);
    if (!entry)
        return;
    if ((entry->flags & PRIVILEGED) && from->uid != 0 && from->uid != geteuid())
        text_addf(reply, "Insufficient privileges for UID %u\n", (unsigned)from->uid);
    else if (entry->flags & OF_SERVER)
        run_for_server(entry, &c);
    else
        entry->run(&c);
}
