/*
 * child.h - runs the driver module in a child process.
 *
 * A driver call can hang in the kernel forever, so divvyd uses two children: `watch` takes
 * snapshots and waits for events, and `act` executes steps. Each is a new instance of divvyd's
 * executable (`divvyd --child watch`) with a socket as descriptor 3. It inherits no lock or
 * listening socket, and dies with its parent, unless it has a mode switch to finish first.
 *
 * Requests are asynchronous, and replies arrive on the socket:
 *
 *     driver_child_start(argv, &c, e);
 *     sd_event_add_io(event, NULL, driver_child_fd(c), EPOLLIN, on_child, …);
 *     driver_child_request_snapshot(c, skip, n, &seq, e);
 *     …
 *     static int on_child(…)
 *     {
 *         for (;;) {
 *             struct driver_reply r;
 *             int n = driver_child_read(c, &r, e);
 *             if (n <= 0)
 *                 break;              // 0: no more for now; -EPIPE: the child exited
 *             switch (r.kind) …
 *             driver_reply_done(&r);
 *         }
 *     }
 *
 * A child handles requests one at a time, in order, and announces each GPU before querying it.
 * driver_child_current_gpu returns that GPU and the start time. If it takes too long, the GPU is
 * unresponsive: call driver_child_abandon, start a new child, and skip that GPU in later snapshots.
 *
 * NVML is opened on first use and stays open. Before a reset, an Ampere mode change or a driver
 * upgrade, call driver_child_request_release and wait for DRIVER_REPLY_RELEASED; then execute the
 * step and request a snapshot. A watching child pauses until the next request, for at most 30 s.
 *
 * On a vGPU host, and if NVML could not be kept from opening an ignored GPU, other programs must be
 * able to unbind a GPU. The child then closes NVML after each request and snapshot, so that events
 * come only from the kernel log, and no activity is sampled.
 *
 * Messages are JSON over SOCK_SEQPACKET (host/driver/ipc/message.h). Both ends always have the same
 * version, because the daemon runs its own executable.
 */
#ifndef DIVVY_HOST_DRIVER_IPC_CHILD_H
#define DIVVY_HOST_DRIVER_IPC_CHILD_H

#include "host/driver/driver.h"

#define DRIVER_CHILD_FD 3 /* the child's end of the socket */

/* READ is not a child of divvyd: it takes the snapshots for `divvy top`. */
enum driver_child_kind { DRIVER_CHILD_WATCH = 0, DRIVER_CHILD_ACT, DRIVER_CHILD_READ };

/* "watch" or "act", for divvyd's children: the argument of --child. */
const char *driver_child_kind_name(enum driver_child_kind k);
int driver_child_parse(const char *word, enum driver_child_kind *ret, struct err *e);

/*
 * The child's main loop: serves `sock` until the parent closes it, and returns the exit status.
 * `options` are those of driver_open, with `at` overridden. First closes all descriptors above 2
 * except `sock` and `alive`, which comes from driver_child_lock or is -1.
 */
int driver_child_main(enum driver_child_kind kind, int sock, const struct driver_options *options,
                      int alive);

/*
 * Takes a shared lock on `path` and returns the descriptor that holds it. A child that executes
 * steps holds this lock for life, because it can outlive its parent, briefly or while a driver call
 * hangs, and still change a GPU.
 */
int driver_child_lock(const char *path, struct err *e);

/*
 * Blocks until no child holds the lock, so that none from an earlier daemon can still change a GPU.
 * A child exits a few milliseconds after its daemon, unless it hangs or has a mode switch to finish
 * first. -EBUSY: still locked after `timeout_ms`.
 */
int driver_child_wait_unlocked(const char *path, int timeout_ms, struct err *e);

/* The parent's side. */
struct driver_child;

/*
 * Starts argv[0] (a path), which must call driver_child_main, with the socket as DRIVER_CHILD_FD.
 * stdin and stdout are /dev/null; stderr is inherited.
 */
int driver_child_start(char *const argv[], struct driver_child **ret, struct err *e);

/*
 * The child's position in the kernel log, as of its last snapshot or event, and why it cannot read
 * the log ("" if it can). Pass the position to a replacement child before it starts watching.
 */
uint64_t driver_child_log_position(const struct driver_child *c, const char **ret_trouble);
void driver_child_set_log_position(struct driver_child *c, uint64_t logged);

int driver_child_fd(const struct driver_child *c); /* readable: call driver_child_read */
pid_t driver_child_pid(const struct driver_child *c);

/*
 * Requests. They never block: -EAGAIN means that the child is not reading (treat it as
 * unresponsive), and -EPIPE that it exited. `ret_seq` (may be NULL) receives the sequence number of
 * the reply. Both kinds of child accept every request.
 */
int driver_child_request_snapshot(struct driver_child *c, const struct driver_skip *skip,
                                  size_t skip_count, uint64_t *ret_seq, struct err *e);
int driver_child_request_step(struct driver_child *c, const struct mig_step *s, uint64_t *ret_seq,
                              struct err *e);
int driver_child_request_restore(struct driver_child *c, const struct driver_restore *what,
                                 uint64_t *ret_seq, struct err *e);
int driver_child_request_release(struct driver_child *c, uint64_t *ret_seq, struct err *e);
/*
 * Requests a snapshot every `every_ms` (0: stop) and events as they occur, omitting the GPUs in
 * `skip`. The replies carry this request's sequence number.
 */
int driver_child_request_watch(struct driver_child *c, int every_ms, const struct driver_skip *skip,
                               size_t skip_count, uint64_t *ret_seq, struct err *e);

/* Subscribes to events, and keeps them until a release sends them (host/driver/ipc/listener.h). */
int driver_child_request_listen(struct driver_child *c, const struct driver_skip *skip,
                                size_t skip_count, struct err *e);

enum driver_reply_kind {
    DRIVER_REPLY_SNAPSHOT = 0, /* code 0: `snapshot` is set */
    DRIVER_REPLY_STEP,         /* code from driver_step; `step` is completed if it is 0 */
    DRIVER_REPLY_RESTORED,     /* code from driver_restore; `restore` echoes the request */
    DRIVER_REPLY_RELEASED,
    DRIVER_REPLY_LISTENING,
    DRIVER_REPLY_EVENT, /* `event` */
};

struct driver_reply {
    enum driver_reply_kind kind;
    uint64_t seq;
    int code;       /* 0, or what driver_open, driver_snapshot or driver_step returned */
    struct err err; /* the error message */
    struct snapshot snapshot;
    struct mig_step step;
    struct driver_restore restore;
    struct driver_event event;
};

void driver_reply_done(struct driver_reply *r);

/*
 * Reads the next reply without blocking. Returns 1 and fills `ret` (release it with
 * driver_reply_done), 0 if there is none yet, -EPIPE if the child exited, or -EPROTO for a
 * malformed message (abandon the child).
 */
int driver_child_read(struct driver_child *c, struct driver_reply *ret, struct err *e);

/*
 * Returns the GPU that the child is querying, or NULL; its `uuid` may be "" and its `index` -1.
 * `ret_since_boot_us` (may be NULL) receives the start time. Call driver_child_read first to bring
 * this up to date.
 */
const struct driver_skip *driver_child_current_gpu(const struct driver_child *c,
                                                   int64_t *ret_since_boot_us);

/* Whether it is initializing NVML, which may take DRIVER_START_US. */
bool driver_child_starting(const struct driver_child *c);

/* CLOCK_BOOTTIME µs of the oldest pending request or its latest progress; 0 if idle. */
int64_t driver_child_busy_since(const struct driver_child *c);

/*
 * Closes the socket, kills the child without waiting, and frees `c` (may be NULL). A child that
 * hangs in the kernel dies only when its call returns, and one in a mode switch when that has ended
 * (host/driver/mode_switch.h). Returns the PID, which the caller must reap later, or 0 if it was
 * already reaped.
 */
pid_t driver_child_abandon(struct driver_child *c);

/*
 * Closes the socket and waits up to `timeout_ms` for the child to release NVML and exit. Then acts
 * like driver_child_abandon.
 */
pid_t driver_child_stop(struct driver_child *c, int timeout_ms);

#endif
