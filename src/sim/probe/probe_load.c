#include "sim/probe/probe_load.h"

#include <errno.h>
#include <time.h>

#define PERIOD_NS INT64_C(100000000) /* one busy/idle cycle, and the work that is queued ahead */
#define UNLIMITED_NS (INT64_MAX / 2)
#define BATCHES_MAX 10
#define BLOCK_THREADS 128

/*
 * A kernel that spins for duration_ns of GPU time. The GPU's clock keeps running while another
 * process has its time slice, so a step of more than 8 microseconds counts only as that much.
 */
static const char spin_ptx[] = ".version 6.0\n"
                               ".target sm_50\n"
                               ".address_size 64\n"
                               ".visible .entry spin(.param .u64 duration_ns)\n"
                               "{\n"
                               "  .reg .pred %more;\n"
                               "  .reg .b64 %left, %before, %now, %step;\n"
                               "  ld.param.u64 %left, [duration_ns];\n"
                               "  mov.u64 %before, %globaltimer;\n"
                               "AGAIN:\n"
                               "  mov.u64 %now, %globaltimer;\n"
                               "  sub.s64 %step, %now, %before;\n"
                               "  min.u64 %step, %step, 8192;\n"
                               "  sub.s64 %left, %left, %step;\n"
                               "  mov.u64 %before, %now;\n"
                               "  setp.gt.s64 %more, %left, 0;\n"
                               "  @%more bra AGAIN;\n"
                               "  ret;\n"
                               "}\n";

/* Kernels that are followed by an event. */
struct batch {
    CUevent end;
    uint64_t kernels; /* 0: not in flight */
};

struct run {
    const struct probe_load *load;
    CUfunction spin;
    int blocks;
    int64_t kernel_ns, batch_ns, duration_ns, end_ns;
    CUevent start;
    struct batch batches[BATCHES_MAX];
    size_t batch_count;
    uint64_t launched;
    struct probe_load_result result;
};

int64_t probe_now_ns(void)
{
    struct timespec t;
    (void)clock_gettime(CLOCK_MONOTONIC, &t); /* cannot fail for this clock */
    return t.tv_sec * INT64_C(1000000000) + t.tv_nsec;
}

void probe_sleep_ns(int64_t ns)
{
    struct timespec t = { .tv_sec = ns / 1000000000, .tv_nsec = ns % 1000000000 };
    while (ns > 0 && nanosleep(&t, &t) < 0 && errno == EINTR)
        ;
}

static void plan_batches(struct run *r)
{
    r->kernel_ns = (int64_t)r->load->kernel_us * 1000;
    r->batch_ns = r->load->percent < 100 ? PERIOD_NS * (int64_t)r->load->percent / 100
                                         : PERIOD_NS / BATCHES_MAX;
    int64_t count = PERIOD_NS / (r->batch_ns > r->kernel_ns ? r->batch_ns : r->kernel_ns);
    r->batch_count = count < 2 ? 2 : count > BATCHES_MAX ? BATCHES_MAX : (size_t)count;
}

static int prepare(struct run *r, CUdevice device)
{
    CUmodule module;
    int rc = probe_check(cuda.module_load(&module, spin_ptx), "loading the kernel");
    if (!rc)
        rc = probe_check(cuda.module_function(&r->spin, module, "spin"), "finding the kernel");
    if (!rc)
        rc = probe_check(
            cuda.device_attribute(&r->blocks, CU_DEVICE_ATTRIBUTE_MULTIPROCESSOR_COUNT, device),
            "counting multiprocessors");
    if (!rc)
        rc = probe_check(cuda.event_create(&r->start, CU_EVENT_DEFAULT), "creating an event");
    for (size_t i = 0; !rc && i < r->batch_count; i++)
        rc = probe_check(cuda.event_create(&r->batches[i].end, CU_EVENT_BLOCKING_SYNC),
                         "creating an event");
    return rc;
}

static bool has_work(const struct run *r)
{
    return r->load->steps ? r->launched < r->load->steps : probe_now_ns() < r->end_ns;
}

/* A launch may block, so the time is checked after each. */
static int launch_batch(struct run *r, struct batch *b)
{
    void *params[] = { &r->kernel_ns };
    int rc;
    do {
        rc = probe_check(cuda.launch(r->spin, (unsigned)r->blocks, 1, 1, BLOCK_THREADS, 1, 1, 0,
                                     NULL, params, NULL),
                         "starting the kernel");
        if (!rc && r->load->wait_for_each)
            rc = probe_check(cuda.synchronize(), "waiting for the kernel");
        b->kernels++;
        r->launched++;
    } while (!rc && (int64_t)b->kernels * r->kernel_ns < r->batch_ns && has_work(r));
    return rc ? rc : probe_check(cuda.event_record(b->end, NULL), "recording an event");
}

static int finish_batch(struct run *r, struct batch *b)
{
    float elapsed_ms;
    if (!b->kernels)
        return 0;
    int rc = probe_check(cuda.event_synchronize(b->end), "waiting for the kernel");
    if (!rc)
        rc = probe_check(cuda.event_elapsed(&elapsed_ms, r->start, b->end), "reading an event");
    if (!rc && r->result.elapsed_ns < r->duration_ns) {
        r->result.kernels += b->kernels;
        r->result.busy_ns += (int64_t)b->kernels * r->kernel_ns;
        r->result.elapsed_ns = (int64_t)((double)elapsed_ms * 1e6);
    }
    b->kernels = 0;
    return rc;
}

/* Sleeps until the next batch is due. A delay of more than a period is not made up for. */
static void pace(const struct run *r, const struct batch *b, int64_t *due_ns)
{
    int64_t now_ns = probe_now_ns();
    if (r->load->percent == 100)
        return;
    *due_ns += (int64_t)b->kernels * r->kernel_ns * 100 / (int64_t)r->load->percent;
    if (*due_ns < now_ns - PERIOD_NS)
        *due_ns = now_ns - PERIOD_NS;
    probe_sleep_ns((*due_ns < r->end_ns ? *due_ns : r->end_ns) - now_ns);
}

static int run_batches(struct run *r)
{
    size_t next = 0;
    int rc = probe_check(cuda.event_record(r->start, NULL), "recording an event");
    int64_t due_ns = probe_now_ns();
    r->end_ns = due_ns + r->duration_ns;
    while (!rc && has_work(r)) {
        rc = launch_batch(r, &r->batches[next]);
        if (rc)
            break;
        pace(r, &r->batches[next], &due_ns);
        next = (next + 1) % r->batch_count;
        rc = finish_batch(r, &r->batches[next]);
        if (!rc && r->load->after_batch)
            rc = r->load->after_batch(r->load->data);
    }
    for (size_t i = 0; !rc && i < r->batch_count; i++)
        rc = finish_batch(r, &r->batches[(next + i) % r->batch_count]);
    if (!rc && !r->load->steps && r->result.elapsed_ns < r->duration_ns)
        r->result.elapsed_ns = r->duration_ns; /* it was idle at the end */
    return rc;
}

int probe_load_run(CUdevice device, const struct probe_load *load, int64_t duration_ns,
                   struct probe_load_result *ret)
{
    struct run r = { .load = load, .duration_ns = load->steps ? UNLIMITED_NS : duration_ns };
    plan_batches(&r);
    int rc = prepare(&r, device);
    if (!rc)
        rc = run_batches(&r);
    *ret = r.result;
    return rc;
}
