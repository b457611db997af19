/*
 * slice.so - a SPANK plugin that gives Slurm jobs MIG slices, created on demand by Divvy.
 *
 *     srun --slice 2g.20gb[:2][,1g.10gb] …      or  #SBATCH --gres=mig:2g.20gb:2
 *
 * plugstack.conf:  optional /usr/libexec/divvy/slurm/22.05/slice.so
 *                  busy=wait|refuse        a job whose slices are not free yet waits on the node,
 *                                          or is refused (the default)
 *                  refuse=requeue|fail     what happens to a refused batch job
 *                  root=DIR                of a private instance
 *
 * The prolog asks divvyd for a lease, and the epilog returns it. Each step is confined to its own
 * slices before user code runs; a step without slices is kept off all GPUs that Divvy allocates.
 *
 * All long waits happen in the step's task processes, between fork and exec. There scancel works
 * and no launch timeout applies; in the prolog or in slurmstepd neither is true. No hook ever
 * returns an error, because Slurm would drain the node.
 *
 * A plugin belongs to one release of Slurm. For another one, with its headers installed:
 *     cc -shared -fPIC -O2 -o slice.so slice.c -ldivvy
 */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define SLURM_BACKWARD_COMPAT 1 /* newer headers then accept a numeric job ID, as older ones do */
#include <divvy.h>
#include <slurm/slurm.h>
#include <slurm/spank.h>

SPANK_PLUGIN(slice, 1)

#define JOB_FILES "/run/divvy-slurm"
#define OPTION_ENV "_SLURM_SPANK_OPTION_slice_slice"
#define POLL_US 250000
#define BUSY_S 10      /* prolog and epilog retry this long */
#define OUTAGE_S 600   /* a step waits this long for divvyd */
#define LEASE_MS 60000 /* includes creating the slices */
#define CALL_MS 10000  /* every other request, and one within srun's launch timeout */
#define PROFILES_MAX 8u
#define SLICES_MAX 112u /* of one job on one node: 16 GPUs */
#define ANSWER_SIZE 16384
#define UUID_SIZE 50 /* "MIG-GPU-5d5b…/13/0," as the oldest drivers name them */

_Static_assert(ANSWER_SIZE > 2 * SLICES_MAX * UUID_SIZE + 4096,
               "two variables name all slices of a step, and other GPUs are listed too");

struct request {
    unsigned profiles, slices;
    struct {
        char profile[40];
        unsigned count;
    } items[PROFILES_MAX];
};

/* Saved in JOB_FILES/ID, so that slurmctld is asked once per job. */
struct job {
    uint32_t id, uid;
    uint32_t minutes; /* time limit; 0: none */
    bool known;       /* `request` is valid */
    bool leased;
    struct request request;
    char name[65];
    char refusal[512]; /* why it gets no lease; "" if it was not refused */
};

enum outcome { PENDING, READY, FAILED };

/* Shared between slurmstepd and its tasks until they exec. One of them prepares the step. */
struct step {
    pthread_mutex_t lock;
    enum outcome outcome;
    uint32_t id;
    struct job job;
    char parts[4 * SLICES_MAX + 16]; /* the "parts" member of the confine request; "": all */
    bool chosen;                     /* `parts` is valid */
    char answer[ANSWER_SIZE];        /* READY: divvyd's JSON, or "". Else the reason */
};

static struct request asked; /* from --slice */
static const char *divvy_root = "";
static bool in_prolog, fails, waits;
static int job_fd = -1;
static struct step *step;

__attribute__((format(printf, 3, 4))) static void append(char *buf, size_t size, const char *fmt,
                                                         ...)
{
    va_list args;
    size_t len = strlen(buf);
    va_start(args, fmt);
    vsnprintf(buf + len, size - len, fmt, args);
    va_end(args);
}

static time_t seconds(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec;
}

/* In a child of slurmstepd, which blocks these signals or handles them. */
static void default_signals(void)
{
    sigset_t none;
    signal(SIGALRM, SIG_DFL);
    signal(SIGINT, SIG_DFL);
    signal(SIGTERM, SIG_DFL);
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
}

/* ---- requests ---- */

/* Returns the profile's index, or `r->profiles` if it is absent. */
static unsigned find_profile(const struct request *r, const char *profile)
{
    unsigned i = 0;
    while (i < r->profiles && strcmp(r->items[i].profile, profile) != 0)
        i++;
    return i;
}

/* "2g.20gb", "2g.20gb:2" or "2g.20gb=2", up to the next comma. */
static bool add_item(const char *item, struct request *r)
{
    char profile[sizeof r->items[0].profile] = "";
    size_t len = strspn(item, "abcdefghijklmnopqrstuvwxyz0123456789.+-");
    char *end = (char *)item + len;
    unsigned long count = *end == ':' || *end == '=' ? strtoul(end + 1, &end, 10) : 1;
    if (!len || len >= sizeof profile || !strchr(",;(", *end) || !count ||
        count > SLICES_MAX - r->slices)
        return false;
    memcpy(profile, item, len);
    unsigned i = find_profile(r, profile);
    if (i == PROFILES_MAX)
        return false;
    memcpy(r->items[i].profile, profile, sizeof profile);
    r->items[i].count += (unsigned)count;
    r->profiles += i == r->profiles;
    r->slices += (unsigned)count;
    return true;
}

static bool parse_option(const char *list, struct request *ret)
{
    *ret = (struct request){ .profiles = 0 };
    while (add_item(list, ret)) {
        list += strcspn(list, ",;(");
        if (*list != ',')
            return !*list;
        list++;
    }
    return false;
}

/* The "gres:mig:2g.20gb:1" or "gres/mig:2g.20gb" entries of a TRES list. */
static void parse_tres(const char *p, struct request *ret)
{
    *ret = (struct request){ .profiles = 0 };
    for (; p && *p; p += strcspn(p, ",;"), p += *p != '\0') {
        p += strncmp(p, "gres:", 5) == 0 || strncmp(p, "gres/", 5) == 0 ? 5 : 0;
        if (strncmp(p, "mig:", 4) == 0 && strncmp(p + 4, "none", 4) != 0)
            add_item(p + 4, ret);
    }
}

static bool contains(const struct request *all, const struct request *part)
{
    for (unsigned i = 0; i < part->profiles; i++) {
        unsigned k = find_profile(all, part->items[i].profile);
        if (k == all->profiles || all->items[k].count < part->items[i].count)
            return false;
    }
    return true;
}

static int take_option(int val, const char *value, int remote)
{
    (void)val;
    if (value && parse_option(value, &asked))
        return 0;
    if (!remote)
        slurm_error("--slice takes profiles and counts, such as 2g.20gb or 1g.10gb:2, not '%s'",
                    value ? value : "");
    return -1;
}

static struct spank_option option = { (char *)"slice",
                                      (char *)"PROFILE[:N][,...]",
                                      (char *)"MIG slices to create for this job, such as 2g.20gb",
                                      1,
                                      0,
                                      take_option };

static void read_settings(int argc, char **argv)
{
    for (int i = 0; i < argc; i++)
        if (strncmp(argv[i], "root=", 5) == 0)
            divvy_root = argv[i] + 5;
        else if (strcmp(argv[i], "refuse=fail") == 0)
            fails = true;
        else if (strcmp(argv[i], "busy=wait") == 0)
            waits = true;
        else if (strcmp(argv[i], "refuse=requeue") != 0 && strcmp(argv[i], "busy=refuse") != 0)
            slurm_error("divvy: plugstack.conf: unknown setting '%s'; the settings are root=DIR, "
                        "busy=wait|refuse and refuse=requeue|fail",
                        argv[i]);
}

int slurm_spank_init(spank_t sp, int argc, char **argv)
{
    read_settings(argc, argv);
    bool submits = spank_context() == S_CTX_LOCAL || spank_context() == S_CTX_ALLOCATOR;
    if (submits && getenv("SLURM_JOB_ID")) { /* the shell of salloc must not pass on its --slice */
        unsetenv(OPTION_ENV);
        unsetenv("SLURM_SPANK_" OPTION_ENV);
    }
    if (spank_context() != S_CTX_SLURMD && spank_option_register(sp, &option) != ESPANK_SUCCESS)
        slurm_error("divvy: another plugin already defines the option --slice");
    return 0;
}

/* ---- slurmctld ---- */

/*
 * Runs `fn` in a child with a time limit, and copies `data` back if it succeeds. libslurm exits on
 * some errors, and a prolog that exits that way drains the node.
 */
static bool in_child(bool (*fn)(void *data), void *data, size_t size)
{
    int fds[2];
    if (pipe2(fds, O_CLOEXEC) < 0)
        return false;
    pid_t child = fork();
    if (child == 0) {
        default_signals();
        alarm(CALL_MS / 1000);
        if (in_prolog)
            slurm_init(NULL); /* slurmstepd has done so for its steps */
        _exit(fn(data) && write(fds[1], data, size) == (ssize_t)size ? 0 : 1);
    }
    close(fds[1]);
    bool done = child > 0 && read(fds[0], data, size) == (ssize_t)size;
    close(fds[0]);
    if (child > 0)
        waitpid(child, NULL, 0);
    return done;
}

/* Copies text for a JSON string, leaving out whatever would need an escape. */
static void plain(char *ret, size_t size, const char *s)
{
    size_t n = 0;
    for (; s && *s && n + 1 < size; s++)
        if ((unsigned char)*s >= ' ' && *s != '"' && *s != '\\' && (unsigned char)*s < 0x7f)
            ret[n++] = *s;
    ret[n] = '\0';
}

static bool load_job(void *data)
{
    struct job *j = data;
    job_info_msg_t *msg = NULL;
    if (slurm_load_job(&msg, j->id, SHOW_LOCAL) != SLURM_SUCCESS || !msg || !msg->record_count)
        return false;
    const job_info_t *info = &msg->job_array[0]; /* the tasks of an array are alike */
    plain(j->name, sizeof j->name, info->name);
    parse_tres(info->tres_per_node, &j->request);
    j->minutes = info->time_limit < 3650 * 1440 ? info->time_limit : 0;
    return true;
}

static bool load_step(void *request)
{
    job_step_info_response_msg_t *msg = NULL;
#if SLURM_VERSION_NUMBER >= SLURM_VERSION_NUM(25, 11, 0)
    slurm_step_id_t id = { .job_id = step->job.id, .step_id = step->id, .step_het_comp = NO_VAL };
    int r = slurm_get_job_steps(&id, &msg, SHOW_ALL | SHOW_LOCAL);
#else
    int r = slurm_get_job_steps(0, step->job.id, step->id, &msg, SHOW_ALL | SHOW_LOCAL);
#endif
    for (uint32_t i = 0; r == SLURM_SUCCESS && i < msg->job_step_count; i++)
        if (msg->job_steps[i].step_id.job_id == step->job.id) {
            parse_tres(msg->job_steps[i].tres_per_node, request);
            return true;
        }
    return false;
}

/* Slurm holds a requeued job back for two minutes. Any sooner, it would start without a prolog. */
static bool requeue(void *data)
{
    const struct job *j = data;
    char id[16], comment[sizeof j->refusal + 16];
    job_desc_msg_t change;
    job_array_resp_msg_t *results = NULL;
    snprintf(comment, sizeof comment, "divvy: %s", j->refusal);
    snprintf(id, sizeof id, "%u", j->id);
    slurm_init_job_desc_msg(&change);
    change.job_id_str = id;
    change.comment = comment;
    slurm_update_job2(&change, &results); /* first, since the requeue kills this process */
    return slurm_requeue(j->id, 0) == SLURM_SUCCESS;
}

/* ---- divvyd ---- */

/* Returns 0 with the response in `answer`, or a negative errno with a message. */
static int post(const char *path, const char *body, int limit_ms, char answer[ANSWER_SIZE])
{
    struct divvy *d = NULL;
    const char *json = NULL;
    int r = divvy_open(divvy_root, &d, answer, ANSWER_SIZE);
    if (r == 0)
        r = divvy_call(d, "POST", path, body, limit_ms, &json, answer, ANSWER_SIZE);
    if (r == 0)
        snprintf(answer, ANSWER_SIZE, "%s", json); /* the responses that are used always fit */
    divvy_close(d);
    return r;
}

/* libdivvy reports HTTP 429, "try again", as -EDQUOT. */
static bool is_temporary(int r)
{
    return r == -EHOSTDOWN || r == -ETIMEDOUT || r == -EREMOTEIO || r == -EDQUOT || r == -EBUSY;
}

/* Idempotent: the same job gets the same lease. */
static int request_lease(struct job *j, char answer[ANSWER_SIZE])
{
    char body[2048] = "";
    append(body, sizeof body,
           "{\"holder\": {\"kind\": \"slurm\", \"id\": \"%u\", \"uid\": %u, \"name\": \"%s\"}",
           j->id, j->uid, j->name);
    if (waits)
        append(body, sizeof body, ", \"wait\": true, \"expected_us\": %llu",
               j->minutes * 60000000ull);
    for (unsigned i = 0; i < j->request.profiles; i++) {
        const char *key = i == 0 ? "\"request\": " : i == 1 ? "\"also\": [" : "";
        append(body, sizeof body, ", %s{\"kind\": \"slices\", \"profile\": \"%s\", \"count\": %u}",
               key, j->request.items[i].profile, j->request.items[i].count);
    }
    append(body, sizeof body, "%s}", j->request.profiles > 1 ? "]" : "");
    int r = post("/v1/leases", body, waits ? CALL_MS : LEASE_MS, answer);
    j->leased = r == 0;
    return r;
}

/*
 * Runs the fallback command that divvyd leaves behind, which denies the calling step access to
 * Divvy's GPUs. Needs root.
 */
static void confine_without_divvyd(void)
{
    char path[4096], program[4096] = "";
    struct stat st;
    snprintf(path, sizeof path, "%s/run/divvy/slurm-fallback", divvy_root);
    int fd = open(path, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0)
        return; /* Divvy allocates no GPU on this node */
    bool trusted = fstat(fd, &st) == 0 && st.st_uid == 0 && !(st.st_mode & 022);
    char *devices =
        trusted && read(fd, program, sizeof program - 1) > 0 ? strchr(program, '\n') : NULL;
    close(fd);
    pid_t child = devices ? fork() : -1;
    if (child == 0) {
        *devices++ = '\0';
        execle(program, program, "--child", devices, (char *)NULL, (char *[]){ NULL });
        _exit(127);
    }
    int status = 1;
    if (child < 0 || waitpid(child, &status, 0) < 0 || status != 0)
        slurm_error("divvy: divvyd is down, and this step could not be confined without it");
}

/* ---- the job ---- */

static void job_path(uint32_t id, char path[64])
{
    snprintf(path, 64, JOB_FILES "/%u", id);
}

static void open_job(spank_t sp, struct job *ret)
{
    char path[64];
    uid_t uid = (uid_t)-1;
    struct job saved[2]; /* a record of any other size was written by another version */
    *ret = (struct job){ .id = 0 };
    spank_get_item(sp, S_JOB_ID, &ret->id);
    spank_get_item(sp, S_JOB_UID, &uid);
    ret->uid = uid;
    job_path(ret->id, path);
    mkdir(JOB_FILES, 0700);
    job_fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC | (in_prolog ? O_TRUNC : 0), 0600);
    if (job_fd >= 0 && pread(job_fd, saved, sizeof saved, 0) == sizeof *saved)
        *ret = saved[0];
}

static void save_job(const struct job *j)
{
    if (pwrite(job_fd, j, sizeof *j, 0) < 0) /* its steps then ask slurmctld again */
        slurm_verbose("divvy: cannot write to " JOB_FILES ": %s", strerror(errno));
}

/* Requeues the job, unless refuse=fail is set or the request is invalid and would fail again. */
static void refuse(struct job *j, int code, const char *why)
{
    snprintf(j->refusal, sizeof j->refusal, "%.500s", why);
    if (!fails && code != -EINVAL)
        in_child(requeue, j, sizeof *j);
}

/* Runs as root, once per job and node, where neither slurm_spank_init nor take_option has run. */
int slurm_spank_job_prolog(spank_t sp, int argc, char **argv)
{
    struct job j;
    char answer[ANSWER_SIZE], *value = NULL;
    in_prolog = true;
    read_settings(argc, argv);
    open_job(sp, &j);
    j.known = in_child(load_job, &j, sizeof j);
    if (!waits && !j.request.slices && /* a site without job_submit.lua has only the option */
        spank_option_getopt(sp, &option, &value) == ESPANK_SUCCESS && value)
        j.known = parse_option(value, &j.request);
    int r = j.request.slices ? request_lease(&j, answer) : 0;
    for (time_t end = seconds() + BUSY_S; !waits && is_temporary(r) && seconds() < end;) {
        usleep(POLL_US);
        r = request_lease(&j, answer);
    }
    if (r < 0 && !(waits && is_temporary(r))) {
        slurm_error("divvy: job %u gets no slice: %s", j.id, answer);
        refuse(&j, r, answer);
    }
    save_job(&j);
    return 0;
}

/* Runs as root after the job's last process, also if the job failed or was cancelled. */
int slurm_spank_job_epilog(spank_t sp, int argc, char **argv)
{
    char answer[ANSWER_SIZE], body[64], path[64];
    struct job j;
    read_settings(argc, argv);
    open_job(sp, &j);
    job_path(j.id, path);
    unlink(path);
    snprintf(body, sizeof body, "{\"kind\": \"slurm\", \"id\": \"%u\"}", j.id);
    int r = post("/v1/leases/return", body, CALL_MS, answer);
    for (time_t end = seconds() + BUSY_S; j.leased && is_temporary(r) && seconds() < end;) {
        usleep(POLL_US);
        r = post("/v1/leases/return", body, CALL_MS, answer);
    }
    if (r < 0 && r != -EHOSTDOWN) /* `divvy slurm sync` returns it later */
        slurm_error("divvy: job %u: %s", j.id, answer);
    return 0;
}

/* ---- which slices a step gets ---- */

/* A step holds slice N of its job by a lock on byte N of the job's file, until slurmstepd exits. */
static bool lock_slice(unsigned index)
{
    struct flock byte = { .l_type = F_WRLCK, .l_whence = SEEK_SET, .l_start = index, .l_len = 1 };
    return fcntl(job_fd, F_OFD_SETLK, &byte) == 0;
}

/* Free slices first. Slurm starts more steps than there are slices only with --overlap. */
static void take_slices(const struct request *all, const struct request *part)
{
    bool taken[SLICES_MAX] = { false };
    const char *comma = "";
    append(step->parts, sizeof step->parts, ", \"parts\": [");
    for (unsigned i = 0, first = 0; i < all->profiles; first += all->items[i++].count) {
        unsigned k = find_profile(part, all->items[i].profile), count = all->items[i].count;
        unsigned left = k < part->profiles ? part->items[k].count : 0;
        for (unsigned n = 0; left && n < 2 * count; n++) {
            unsigned index = first + n % count;
            if (taken[index] || (n < count && !lock_slice(index)))
                continue;
            append(step->parts, sizeof step->parts, "%s%u", comma, index);
            taken[index] = true;
            comma = ",";
            left--;
        }
    }
    append(step->parts, sizeof step->parts, "]");
}

static int report(int code, const char *why)
{
    snprintf(step->answer, sizeof step->answer, "%s", why);
    return code;
}

/*
 * A step names slices by --gres, --slice or both. Either may repeat the job's own request, and then
 * covers the whole allocation.
 */
static struct request step_request(const struct request *all, const struct request *gres)
{
    struct request part = asked;
    if (!asked.slices || asked.slices == all->slices)
        return gres->slices || (waits && !asked.slices) ? *gres : *all;
    for (unsigned i = 0; gres->slices < all->slices && i < gres->profiles; i++)
        if (find_profile(&part, gres->items[i].profile) == part.profiles &&
            part.profiles < PROFILES_MAX) {
            part.items[part.profiles++] = gres->items[i];
            part.slices += gres->items[i].count;
        }
    return part;
}

static int choose_slices(void)
{
    const struct request *all = &step->job.request;
    struct request part = *all, gres = { .profiles = 0 };
    bool is_srun = step->id <= SLURM_MAX_NORMAL_STEP_ID;
    if (!contains(all, &asked) && (is_srun || !all->slices))
        return report(-EINVAL, "this step asks for slices that its job does not have; "
                               "add --slice to sbatch or salloc");
    if (all->slices && is_srun) {
        if (!in_child(load_step, &gres, sizeof gres))
            return report(-ETIMEDOUT, "slurmctld does not respond");
        part = step_request(all, &gres);
    }
    if (part.slices < all->slices)
        take_slices(all, &part);
    step->chosen = true;
    return 0;
}

/* ---- preparing a step ---- */

static int confine(void)
{
    char body[sizeof step->parts + 64];
    snprintf(body, sizeof body, "{\"kind\": \"slurm\", \"id\": \"%u\"%s}", step->job.id,
             step->parts);
    int r = post("/v1/leases/confine", body, CALL_MS, step->answer);
    if (r == 0 && step->job.request.slices && divvy_value(step->answer, "lease", NULL, 0) < 0)
        return report(-ENODEV, "no GPU of this node can provide its slices now; see divvy health");
    return r;
}

/* One attempt, which continues where the last one stopped. */
static int prepare(void)
{
    struct job *j = &step->job;
    if (j->refusal[0])
        return report(-EINVAL, j->refusal);
    j->known = j->known || in_child(load_job, j, sizeof *j);
    if (!j->known)
        return report(-ETIMEDOUT, "slurmctld does not respond");
    int r = step->chosen ? 0 : choose_slices();
    if (r == 0 && j->request.slices && !j->leased) {
        r = request_lease(j, step->answer);
        save_job(j);
    }
    return r < 0 ? r : confine();
}

/* A queued lease is waited for without limit; an outage is not. */
static enum outcome prepare_waiting(void)
{
    int r = prepare();
    if (r < 0 && step->chosen && !step->job.request.slices) { /* such jobs never wait for Divvy */
        if (is_temporary(r))
            confine_without_divvyd();
        else
            slurm_error("divvy: %s", step->answer);
        step->answer[0] = '\0';
        return READY;
    }
    time_t since = seconds();
    for (unsigned tries = 0; is_temporary(r); tries++) {
        if (r == -EDQUOT && step->job.leased)
            since = seconds();
        else if (seconds() - since > (r == -EBUSY ? BUSY_S : OUTAGE_S))
            break;
        if (tries == 8)
            dprintf(STDERR_FILENO, "divvy: waiting for GPU slices: %s\n", step->answer);
        usleep(POLL_US);
        r = prepare();
    }
    if (r == 0)
        return READY;
    slurm_error("divvy: this job has no slice: %s", step->answer);
    confine_without_divvyd();           /* its --task-epilog still runs */
    if (step->id == SLURM_BATCH_SCRIPT) /* after it has started, a requeue would repeat its work */
        refuse(&step->job, r, step->answer);
    return FAILED;
}

/* In slurmstepd, as root. */
int slurm_spank_init_post_opt(spank_t sp, int argc, char **argv)
{
    static struct step unshared; /* without shared memory, each task prepares itself */
    pthread_mutexattr_t kind;
    (void)argc, (void)argv;
    if (spank_context() != S_CTX_REMOTE)
        return 0;
    step = mmap(NULL, sizeof *step, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (step == MAP_FAILED)
        step = &unshared;
    pthread_mutexattr_init(&kind);
    pthread_mutexattr_setpshared(&kind, PTHREAD_PROCESS_SHARED);
    pthread_mutexattr_setrobust(&kind, PTHREAD_MUTEX_ROBUST);
    pthread_mutex_init(&step->lock, &kind);
    spank_get_item(sp, S_JOB_STEPID, &step->id);
    open_job(sp, &step->job);
    if (step->job.known) /* here, because Slurm 24.11 forbids its API in slurm_spank_user_init */
        choose_slices();
    return 0;
}

/*
 * In slurmstepd, as the user, once the step's cgroup exists. This usually completes the
 * preparation.
 */
int slurm_spank_user_init(spank_t sp, int argc, char **argv)
{
    (void)sp, (void)argc, (void)argv;
    const struct job *j = &step->job;
    if (step->chosen && (j->leased || !j->request.slices) && prepare() == 0)
        step->outcome = READY;
    return 0;
}

/*
 * In slurmstepd, as root. The extern step (PrologFlags=Contain), to which pam_slurm_adopt adds SSH
 * sessions, runs none of the other task hooks. It cannot wait, so it may end up without slices.
 */
int slurm_spank_task_post_fork(spank_t sp, int argc, char **argv)
{
    (void)sp, (void)argc, (void)argv;
    if (step->id == SLURM_EXTERN_CONT && (!step->chosen || confine() < 0))
        confine_without_divvyd();
    return 0;
}

/* In each task, as root. */
int slurm_spank_task_init_privileged(spank_t sp, int argc, char **argv)
{
    (void)sp, (void)argc, (void)argv;
    default_signals(); /* for scancel */
    if (pthread_mutex_lock(&step->lock) == EOWNERDEAD)
        pthread_mutex_consistent(&step->lock);
    if (step->outcome == PENDING)
        step->outcome = prepare_waiting();
    pthread_mutex_unlock(&step->lock);
    return 0;
}

/*
 * Releases the slice locks before slurmctld learns that the step has ended and starts the next one.
 */
int slurm_spank_exit(spank_t sp, int argc, char **argv)
{
    (void)sp, (void)argc, (void)argv;
    if (job_fd >= 0)
        close(job_fd);
    job_fd = -1;
    return 0;
}

/* ---- a task's environment ---- */

static void read_slices(char visible[ANSWER_SIZE])
{
    static const char name[] = "CUDA_VISIBLE_DEVICES=";
    char path[16], one[ANSWER_SIZE];
    for (int i = 0; i < 8; i++) {
        snprintf(path, sizeof path, "env.%d", i);
        if (divvy_value(step->answer, path, one, sizeof one) > 0 &&
            strncmp(one, name, sizeof name - 1) == 0)
            append(visible, ANSWER_SIZE, "%s", one + sizeof name - 1);
    }
}

/* Slurm's index counts only the GPUs that the task may open, and excludes Divvy's. */
static void add_whole_gpu(unsigned long index, char visible[ANSWER_SIZE])
{
    char path[96], value[64];
    for (unsigned i = 0;; i++) {
        snprintf(path, sizeof path, "other_gpus.%u.minor", i);
        if (divvy_value(step->answer, path, value, sizeof value) < 0)
            return;
        snprintf(path, sizeof path, "/dev/nvidia%s", value);
        if (access(path, R_OK) < 0 || index-- > 0)
            continue;
        snprintf(path, sizeof path, "other_gpus.%u.uuid", i);
        if (divvy_value(step->answer, path, value, sizeof value) > 0)
            append(visible, ANSWER_SIZE, ",%s", value);
        return;
    }
}

/* Appends the GPUs that Slurm itself allocated. */
static void add_slurm_gpus(spank_t sp, char *list, char visible[ANSWER_SIZE])
{
    char ids[256], *rest = NULL;
    const char *name = step->id <= SLURM_MAX_NORMAL_STEP_ID ? "SLURM_STEP_GPUS" : "SLURM_JOB_GPUS";
    if (spank_getenv(sp, name, ids, sizeof ids) != ESPANK_SUCCESS)
        return;
    for (char *gpu = strtok_r(list, ",", &rest); gpu; gpu = strtok_r(NULL, ",", &rest))
        if (*gpu >= '0' && *gpu <= '9')
            add_whole_gpu(strtoul(gpu, NULL, 10), visible);
        else
            append(visible, ANSWER_SIZE, ",%s", gpu);
}

/*
 * Steps and jobs that this task submits copy its environment. They must inherit neither --slice nor
 * these devices: DIVVY_SLURM_DEVICES lets the plugin recognize a value that it set itself.
 */
int slurm_spank_task_init(spank_t sp, int argc, char **argv)
{
    char visible[ANSWER_SIZE] = "", present[ANSWER_SIZE] = "", inherited[ANSWER_SIZE] = "";
    (void)argc, (void)argv;
    if (step->outcome != READY)
        _exit(1); /* Slurm ignores the error of an optional plugin */
    spank_unsetenv(sp, "SLURM_SPANK_" OPTION_ENV);
    spank_getenv(sp, "CUDA_VISIBLE_DEVICES", present, sizeof present);
    spank_getenv(sp, "DIVVY_SLURM_DEVICES", inherited, sizeof inherited);
    spank_unsetenv(sp, "DIVVY_SLURM_DEVICES");
    if (inherited[0] && strcmp(present, inherited) == 0) {
        spank_unsetenv(sp, "CUDA_VISIBLE_DEVICES");
        present[0] = '\0';
    }
    read_slices(visible);
    if (!visible[0])
        return 0;
    add_slurm_gpus(sp, present, visible);
    if (spank_setenv(sp, "CUDA_VISIBLE_DEVICES", visible, 1) != ESPANK_SUCCESS ||
        spank_setenv(sp, "DIVVY_SLURM_DEVICES", visible, 1) != ESPANK_SUCCESS)
        _exit(1);
    return 0;
}
