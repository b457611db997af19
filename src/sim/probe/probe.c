/*
 * divvy-probe - reports the devices and memory that a CUDA program can use, and optionally uses
 * them.
 *
 * It needs only the CUDA driver API and loads libcuda at run time, so it works on both real and
 * simulated GPUs.
 */
#include <argp.h>
#include <inttypes.h>
#include <jansson.h>
#include <math.h>
#include <poll.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/macros.h"
#include "base/text.h"
#include "host/cuda/cuda_work.h"
#include "sim/probe/probe_cuda_loader.h"
#include "sim/probe/probe_load.h"
#include "sim/probe/probe_nodes.h"
#include "sim/probe/probe_pattern.h"

DEFINE_AUTO_PTR(json_t, json_decref);

#define PIECE_MIN (UINT64_C(16) << 20)            /* --check: the smallest allocation to try */
#define SYSTEM_MEMORY_TAKEN (UINT64_C(256) << 20) /* --check on a GPU that uses system memory */
#define DEFAULT_BYTES (UINT64_C(2) << 20)         /* for --pattern and --managed */

struct options {
    uint64_t mem_bytes;
    uint64_t mem_percent; /* of the total, instead of mem_bytes */
    double seconds;
    struct probe_load load;
    uint64_t device;
    const char *only_minors; /* NULL: --check tries every GPU node */
    bool json;
    bool quiet;
    bool check;
    bool report;
    bool enumerate, speed;
    bool get_proc_address;
    bool pattern, managed, until_eof;
};

struct seen {
    char name[128];
    char uuid[64];
    size_t total_bytes;
    size_t free_bytes;
};

static uint64_t bytes_to_hold(const struct options *o, uint64_t total_bytes)
{
    return o->mem_percent ? total_bytes * o->mem_percent / 100 : o->mem_bytes;
}

/* The two UUID calls differ only for a MIG device. */
static int read_uuid(int device, char ret[64])
{
    CUuuid gpu;
    CUuuid part;
    int rc = probe_check(cuda.device_uuid(&gpu, device), "asking for a UUID");
    if (rc)
        return rc;
    part = gpu;
    if (cuda.mig_uuid)
        rc = probe_check(cuda.mig_uuid(&part, device), "asking for a UUID");
    AUTO(text) struct text t = TEXT_INIT;
    text_add(&t, memcmp(&gpu, &part, sizeof gpu) ? "MIG-" : "GPU-");
    for (size_t i = 0; i < sizeof part.bytes; i++)
        text_addf(&t, "%s%02x", i == 4 || i == 6 || i == 8 || i == 10 ? "-" : "",
                  (unsigned char)part.bytes[i]);
    memcpy(ret, t.buf, t.len + 1); /* 40 characters */
    return rc;
}

/* With `keep`, the device's context stays open and current. */
static int query_device(int ordinal, bool keep, struct seen *ret)
{
    int device;
    CUcontext context;
    size_t total;
    int rc = probe_check(cuda.device_get(&device, ordinal), "opening a device");
    if (!rc)
        rc =
            probe_check(cuda.device_name(ret->name, sizeof ret->name, device), "asking for a name");
    if (!rc)
        rc = read_uuid(device, ret->uuid);
    if (!rc)
        rc = probe_check(cuda.device_total(&ret->total_bytes, device), "asking for the memory");
    if (!rc)
        rc = probe_check(cuda.context_create(&context, 0, device), "creating a context");
    if (rc)
        return rc;
    rc = probe_check(cuda.memory_info(&ret->free_bytes, &total), "asking for free memory");
    int ended = keep ? 0 : probe_check(cuda.context_destroy(context), "ending a context");
    return rc ? rc : ended;
}

static void print_seen(const struct seen *seen, int count)
{
    const char *visible = getenv("CUDA_VISIBLE_DEVICES");
    printf("CUDA_VISIBLE_DEVICES %s\n", visible ? visible : "is not set");
    for (int i = 0; i < count; i++) {
        AUTO(text) struct text memory = TEXT_INIT;
        text_add_size(&memory, seen[i].total_bytes);
        text_add(&memory, ", free ");
        text_add_size(&memory, seen[i].free_bytes);
        printf("%d  %s  %s  %s\n", i, seen[i].name, seen[i].uuid, memory.buf);
    }
}

static json_t *seen_to_json(const struct seen *seen, int count, const struct options *o)
{
    const char *visible = getenv("CUDA_VISIBLE_DEVICES");
    int version = 0;
    if (cuda.driver_version)
        (void)cuda.driver_version(&version); /* stays 0 if unknown */
    uint64_t total_bytes = o->device < (uint64_t)count ? seen[o->device].total_bytes : 0;
    json_t *devices = json_array();
    for (int i = 0; i < count; i++)
        json_array_append_new(devices, json_pack("{s:i, s:s, s:s, s:I, s:I}", "index", i, "name",
                                                 seen[i].name, "uuid", seen[i].uuid, "total_bytes",
                                                 (json_int_t)seen[i].total_bytes, "free_bytes",
                                                 (json_int_t)seen[i].free_bytes));
    return json_pack("{s:o, s:i, s:I, s:o}", "cuda_visible_devices",
                     visible ? json_string(visible) : json_null(), "driver_version", version,
                     "holds_bytes", (json_int_t)bytes_to_hold(o, total_bytes), "devices", devices);
}

static void print_json(const struct seen *seen, int count, const struct options *o)
{
    AUTO_PTR(json_decref) json_t *all = seen_to_json(seen, count, o);
    (void)json_dumpf(all, stdout, 0); /* main checks for write errors */
    putchar('\n');
}

static bool holds_device(const struct options *o)
{
    bool lasts = o->seconds > 0 || o->load.steps || o->until_eof;
    return lasts || o->mem_bytes || o->mem_percent || o->report;
}

/* The device to hold comes last and stays open, so an observer never sees the process leave it. */
static int list_devices(const struct options *o)
{
    int count;
    int rc = probe_check(cuda.device_count(&count), "counting devices");
    if (rc)
        return rc;
    auto_free struct seen *seen = mem_new((size_t)count * sizeof *seen);
    for (int i = 0; i < count && !rc; i++)
        rc = (uint64_t)i == o->device ? 0 : query_device(i, false, &seen[i]);
    if (!rc && o->device < (uint64_t)count)
        rc = query_device((int)o->device, holds_device(o), &seen[o->device]);
    if (rc || o->quiet)
        return rc;
    if (o->json)
        print_json(seen, count, o);
    else
        print_seen(seen, count);
    return 0;
}

/* ---- holding a device ---- */

struct outcome {
    size_t total_bytes;
    uint64_t held_bytes;
    struct probe_load_result load;
};

/* Waits for the time, or for input, which it drops. True at the end of standard input. */
static bool input_ends_within(int64_t ns)
{
    char dropped[64];
    struct pollfd in = { .fd = STDIN_FILENO, .events = POLLIN };
    int64_t ms = ns / 1000000 + 1;
    return poll(&in, 1, ms > 60000 ? 60000 : (int)ms) > 0 &&
           read(STDIN_FILENO, dropped, sizeof dropped) <= 0;
}

static int hold_until_eof(struct probe_pattern *pattern)
{
    int rc = 0;
    puts("ready");
    (void)fflush(stdout); /* main checks for write errors */
    while (!rc && !input_ends_within(PATTERN_PERIOD_NS))
        rc = probe_pattern_check_if_due(pattern);
    return rc;
}

static int hold_idle(struct probe_pattern *pattern, int64_t duration_ns)
{
    int rc = 0;
    int64_t end_ns = probe_now_ns() + duration_ns;
    for (int64_t left_ns = duration_ns; !rc && left_ns > 0; left_ns = end_ns - probe_now_ns()) {
        probe_sleep_ns(pattern->bytes && left_ns > PATTERN_PERIOD_NS ? PATTERN_PERIOD_NS : left_ns);
        rc = probe_pattern_check_if_due(pattern);
    }
    return rc;
}

static int hold(const struct options *o, int device, struct probe_pattern *pattern,
                struct probe_load_result *ret)
{
    int64_t duration_ns = (int64_t)(o->seconds * 1e9);
    if (o->until_eof)
        return hold_until_eof(pattern);
    if (!o->load.percent)
        return hold_idle(pattern, duration_ns);
    struct probe_load load = o->load;
    load.after_batch = probe_pattern_check_if_due;
    load.data = pattern;
    return probe_load_run(device, &load, duration_ns, ret);
}

static int allocate(const struct options *o, uint64_t bytes, CUdeviceptr *ret)
{
    return probe_check(o->managed ? cuda.memory_alloc_managed(ret, bytes, CU_MEM_ATTACH_GLOBAL)
                                  : cuda.memory_alloc(ret, bytes),
                       "allocating memory");
}

static int use_device(const struct options *o, struct outcome *ret)
{
    int device;
    CUdeviceptr address = 0;
    struct probe_pattern pattern = {};
    int rc = probe_check(cuda.device_get(&device, (int)o->device), "opening the device");
    if (!rc)
        rc = probe_check(cuda.device_total(&ret->total_bytes, device), "asking for the memory");
    uint64_t bytes = bytes_to_hold(o, ret->total_bytes);
    if (!rc && bytes)
        rc = allocate(o, bytes, &address);
    if (!rc && o->pattern)
        rc = probe_pattern_write(address, bytes, &pattern);
    ret->held_bytes = address ? bytes : 0;
    /* Only now, so that a reader of the list knows that the memory is held. main checks errors. */
    (void)fflush(stdout);
    if (!rc)
        rc = hold(o, device, &pattern, &ret->load);
    if (!rc)
        rc = probe_pattern_check(&pattern);
    if (!rc && address)
        rc = probe_check(cuda.memory_free(address), "giving memory back");
    return rc; /* the context is destroyed at exit */
}

static void print_outcome(const struct outcome *o, int rc)
{
    double busy_seconds = (double)o->load.busy_ns / 1e9, seconds = (double)o->load.elapsed_ns / 1e9;
    AUTO_PTR(json_decref)
    json_t *all =
        json_pack("{s:f, s:f, s:f, s:I, s:I, s:I, s:o}", "busy_percent",
                  seconds > 0 ? 100 * busy_seconds / seconds : 0.0, "busy_seconds", busy_seconds,
                  "seconds", seconds, "kernels", (json_int_t)o->load.kernels, "held_bytes",
                  (json_int_t)o->held_bytes, "total_bytes", (json_int_t)o->total_bytes, "error",
                  rc ? json_string(probe_cuda_last_error()) : json_null());
    (void)json_dumpf(all, stdout, JSON_REAL_PRECISION(6)); /* main checks for write errors */
    putchar('\n');
}

/* ---- --check: the report for `divvy verify` ---- */

/* The index of the allocated device, in case others are visible too. */
static int own_device(const struct seen *seen, int count)
{
    const char *visible = getenv("CUDA_VISIBLE_DEVICES");
    for (int i = 0; visible && i < count; i++)
        if (strncmp(visible, seen[i].uuid, strlen(seen[i].uuid)) == 0)
            return i;
    return 0;
}

/* CUDA_VISIBLE_DEVICES has UUIDs, or numbers for the first devices. */
static bool is_allocated(const struct seen *seen, int index)
{
    const char *visible = getenv("CUDA_VISIBLE_DEVICES");
    int commas = 0;
    if (!visible || visible[strspn(visible, "0123456789,")])
        return visible && seen[index].uuid[0] && strstr(visible, seen[index].uuid);
    for (const char *p = visible; *p; p++)
        commas += *p == ',';
    return index <= commas;
}

/*
 * Runs the test kernel on `own` and on the job's other devices, but not on one that is visible by
 * mistake. Stops at the first error.
 */
static json_t *check_kernel(const struct seen *seen, int count, int own)
{
    struct err e = ERR_INIT;
    int r = 0, passed = 0, mps = -1;
    for (int i = 0; i < count && r == 0; i++) {
        if (i != own && !is_allocated(seen, i))
            continue;
        r = cuda_work_check(i, &e);
        passed += r == 0;
        mps = cuda_work_is_under_mps();
    }
    cuda_work_close();
    return json_pack("{s:i, s:s?, s:o}", "devices", passed, "error", r < 0 ? e.text : NULL, "mps",
                     mps < 0 ? json_null() : json_boolean(mps));
}

/* 0 if CUDA does not report it. */
static int attribute_of(int ordinal, int attribute)
{
    int device, value;
    return cuda.device_get(&device, ordinal) || cuda.device_attribute(&value, attribute, device)
               ? 0
               : value;
}

/*
 * --mem, or else enough above the total to show that a limit is not enforced. Filling system memory
 * (GB10, Jetson) can hang the machine instead of failing.
 */
static uint64_t bytes_to_take(const struct options *o, uint64_t total_bytes, bool system_memory)
{
    uint64_t asked = bytes_to_hold(o, total_bytes);
    uint64_t most = asked ? asked : total_bytes / 4 * 5;
    return system_memory && most > SYSTEM_MEMORY_TAKEN ? SYSTEM_MEMORY_TAKEN : most;
}

/*
 * Allocates ever smaller blocks until memory runs out or `most` bytes are allocated. They stay
 * allocated until the process exits.
 */
static int take_all(int ordinal, uint64_t most, uint64_t *ret_taken, bool *ret_refused)
{
    int device;
    CUcontext context;
    int rc = probe_check(cuda.device_get(&device, ordinal), "opening the device");
    if (!rc)
        rc = probe_check(cuda.context_create(&context, 0, device), "creating a context");
    for (uint64_t piece = most / 8; !rc && piece >= PIECE_MIN && *ret_taken + piece <= most;) {
        unsigned long long address;
        int error = cuda.memory_alloc(&address, piece);
        if (error == CUDA_ERROR_OUT_OF_MEMORY) {
            *ret_refused = true;
            piece /= 2;
        } else {
            rc = probe_check(error, "allocating memory");
            *ret_taken += rc ? 0 : piece;
        }
    }
    return rc;
}

/* Waits until standard input is closed or the time is up. */
static void wait_for_end_of_input(double seconds)
{
    int64_t end = probe_now_ns() + (int64_t)(seconds * 1e9);
    for (int64_t left = end - probe_now_ns(); left > 0; left = end - probe_now_ns())
        if (input_ends_within(left))
            return;
}

/* Always prints one line of JSON: a failure is part of the result. */
static int check_isolation(const struct options *o)
{
    int count = 0;
    int rc = probe_cuda_open(o->get_proc_address);
    bool library = rc == 0;
    CUresult started = library ? cuda.init(0) : CUDA_SUCCESS;
    if (!rc)
        rc = probe_check(started, "starting CUDA");
    if (!rc)
        rc = probe_check(cuda.device_count(&count), "counting devices");
    auto_free struct seen *seen = mem_new(((size_t)count + 1) * sizeof *seen);
    for (int i = 0; i < count && !rc; i++)
        (void)query_device(i, false, &seen[i]); /* ignores errors: its own device is checked next */
    uint64_t taken = 0;
    bool refused = false;
    int own = own_device(seen, count);
    bool usable = !rc && count;
    bool system_memory = usable && attribute_of(own, CU_DEVICE_ATTRIBUTE_INTEGRATED);
    int multiprocessors = usable ? attribute_of(own, CU_DEVICE_ATTRIBUTE_MULTIPROCESSOR_COUNT) : 0;
    json_t *kernel = usable ? check_kernel(seen, count, own) : json_null();
    if (usable)
        rc =
            take_all(own, bytes_to_take(o, seen[own].total_bytes, system_memory), &taken, &refused);
    AUTO_PTR(json_decref) json_t *all = seen_to_json(seen, count, o);
    json_object_set_new(all, "library", json_boolean(library));
    json_object_set_new(all, "names_slices", json_boolean(cuda.mig_uuid != NULL));
    json_object_set_new(all, "trouble", rc ? json_string(probe_cuda_last_error()) : json_null());
    if (started != CUDA_SUCCESS)
        json_object_set_new(all, "init_error", json_integer(started));
    json_object_set_new(all, "taken_bytes", json_integer((json_int_t)taken));
    json_object_set_new(all, "refused", json_boolean(refused));
    json_object_set_new(all, "system_memory", json_boolean(system_memory));
    json_object_set_new(all, "multiprocessors", json_integer(multiprocessors));
    json_object_set_new(all, "kernel", kernel);
    json_object_set_new(all, "nodes", probe_nodes(getenv("DIVVY_DRIVER_ROOT"), o->only_minors));
    (void)json_dumpf(all, stdout, 0); /* main checks for write errors */
    putchar('\n');
    (void)fflush(stdout); /* as above */
    wait_for_end_of_input(o->seconds);
    return 0;
}

/* ---- --enumerate ---- */

#define SPEED_KERNELS 10

/* The shortest time of a compute kernel on the first device, or null. */
static json_t *kernel_time_us(void)
{
    int64_t best_ns = INT64_MAX;
    for (int i = 0; i < SPEED_KERNELS; i++) {
        int64_t begun_ns = probe_now_ns();
        if (cuda_work_run(WORK_COMPUTE, NULL) < 0)
            return json_null();
        int64_t took_ns = probe_now_ns() - begun_ns;
        best_ns = took_ns < best_ns ? took_ns : best_ns;
    }
    return json_integer(best_ns / 1000);
}

static json_t *describe_device(int ordinal)
{
    char name[128] = "";
    int device;
    if (cuda.device_get(&device, ordinal) || cuda.device_name(name, sizeof name, device))
        return json_null();
    return json_pack("{s:s, s:i}", "name", name, "multiprocessors",
                     attribute_of(ordinal, CU_DEVICE_ATTRIBUTE_MULTIPROCESSOR_COUNT));
}

/* A context would take memory on the GPUs of other people. */
static int enumerate(const struct options *o)
{
    int count = 0;
    int rc = probe_cuda_open(o->get_proc_address);
    if (rc)
        return rc;
    CUresult result = cuda.init(0);
    if (result == CUDA_SUCCESS)
        result = cuda.device_count(&count);
    json_t *devices = json_array();
    for (int i = 0; i < count; i++)
        json_array_append_new(devices, describe_device(i));
    AUTO_PTR(json_decref)
    json_t *all = json_pack("{s:i, s:o}", "error", result, "devices", devices);
    if (o->speed && count)
        json_object_set_new(all, "kernel_us", kernel_time_us());
    json_object_set_new(all, "open_nodes", probe_open_nodes());
    (void)json_dumpf(all, stdout, 0); /* main checks for write errors */
    putchar('\n');
    return 0;
}

static int probe(const struct options *o)
{
    if (o->enumerate)
        return enumerate(o);
    if (o->check)
        return check_isolation(o);
    struct outcome outcome = {};
    int rc = probe_cuda_open(o->get_proc_address);
    if (!rc)
        rc = probe_check(cuda.init(0), "starting CUDA");
    if (!rc)
        rc = list_devices(o);
    if (!rc && holds_device(o))
        rc = use_device(o, &outcome);
    if (o->report)
        print_outcome(&outcome, rc);
    return rc;
}

static const struct argp_option option_table[] = {
    { "mem", 'm', "SIZE", 0, "allocate this much memory, like 6G, or 90% of the total", 0 },
    { "seconds", 's', "N", 0, "hold it for N seconds", 0 },
    { "steps", 'n', "N", 0, "hold the memory until N kernels have run, however long that takes",
      0 },
    { "until-eof", 'u', NULL, 0,
      "print the line 'ready', and hold the memory until the end of standard input", 0 },
    { "pattern", 'p', NULL, 0,
      "write a pattern into the memory (default: 2M), and check it ten times a second and at the "
      "end",
      0 },
    { "managed", 'M', NULL, 0, "allocate managed memory (default: 2M)", 0 },
    { "load", 'l', "PERCENT", 0, "keep the device busy for this percentage of the time", 0 },
    { "kernel-us", 'k', "N", 0,
      "the length of each kernel of --load or --steps, in microseconds (default: 1000)", 0 },
    { "wait", 'w', NULL, 0, "wait for each kernel before launching the next", 0 },
    { "report", 'r', NULL, 0,
      "finally print a line of JSON with busy_percent, the GPU time received", 0 },
    { "get-proc-address", 'g', NULL, 0,
      "resolve functions through cuGetProcAddress, as the CUDA runtime does", 0 },
    { "device", 'd', "N", 0, "the visible device to use (default: 0)", 0 },
    { "json", 'j', NULL, 0, "print JSON, one line", 0 },
    { "quiet", 'q', NULL, 0, "print nothing but errors", 0 },
    { "check", 'c', NULL, 0,
      "run a kernel and check its result, allocate all memory (or --mem), try to open every GPU, "
      "and print the results as JSON; then hold the memory until the end of standard input or for "
      "--seconds",
      0 },
    { "enumerate", 'e', "speed", OPTION_ARG_OPTIONAL,
      "print the devices and the open device nodes as JSON, without a context; with speed, also "
      "time a kernel on the first device",
      0 },
    { "only-minors", 'o', "LIST", 0, "--check: try to open only these /dev/nvidiaN, like 0,2", 0 },
    { 0 }
};

static void take_seconds(const char *arg, struct options *o, struct argp_state *state)
{
    char *end;
    o->seconds = strtod(arg, &end);
    if (end == arg || *end || !isfinite(o->seconds) || o->seconds < 0 || o->seconds > 1e8)
        argp_error(state, "--seconds: '%s' is not a number of seconds from 0 to 100000000", arg);
}

static int take_memory(const char *arg, struct options *o, struct err *e)
{
    size_t length = strlen(arg);
    o->mem_bytes = o->mem_percent = 0;
    if (length == 0 || arg[length - 1] != '%')
        return text_parse_size(arg, "--mem", &o->mem_bytes, e);
    auto_free char *number = text_dup(arg);
    number[length - 1] = '\0';
    return text_parse_u64(number, 1, 1000, "the percentage of --mem", &o->mem_percent, e);
}

static bool take_flag(int key, struct options *o)
{
    const struct {
        int key;
        bool *value;
    } flags[] = {
        { 'w', &o->load.wait_for_each },
        { 'r', &o->report },
        { 'g', &o->get_proc_address },
        { 'j', &o->json },
        { 'q', &o->quiet },
        { 'c', &o->check },
        { 'p', &o->pattern },
        { 'M', &o->managed },
        { 'u', &o->until_eof },
    };
    for (size_t i = 0; i < ARRAY_LEN(flags); i++)
        if (flags[i].key == key) {
            *flags[i].value = true;
            return true;
        }
    return false;
}

static void finish_options(struct options *o, struct argp_state *state)
{
    bool needs_memory = o->pattern || o->managed;
    bool only_holds = needs_memory || o->until_eof || o->load.steps;
    if (o->check && o->report)
        argp_error(state, "--check and --report exclude each other");
    if ((o->check || o->enumerate) && only_holds)
        argp_error(state,
                   "--check and --enumerate exclude --pattern, --managed, --steps and --until-eof");
    if ((o->seconds > 0) + (o->load.steps > 0) + o->until_eof > 1)
        argp_error(state, "--seconds, --steps and --until-eof exclude each other");
    if (o->until_eof && o->load.percent)
        argp_error(state, "--until-eof and --load exclude each other");
    if (o->load.steps && !o->load.percent)
        o->load.percent = 100;
    if (needs_memory && !o->mem_bytes && !o->mem_percent)
        o->mem_bytes = DEFAULT_BYTES;
}

static error_t take_option(int key, char *arg, struct argp_state *state)
{
    struct options *o = state->input;
    struct err e = ERR_INIT;
    int rc = 0;
    switch (key) {
    case 'm':
        rc = take_memory(arg, o, &e);
        break;
    case 's':
        take_seconds(arg, o, state);
        break;
    case 'l':
        rc = text_parse_u64(arg, 0, 100, "--load", &o->load.percent, &e);
        break;
    case 'k':
        rc = text_parse_u64(arg, 1, 60000000, "--kernel-us", &o->load.kernel_us, &e);
        break;
    case 'n':
        rc = text_parse_u64(arg, 1, 1000000000, "--steps", &o->load.steps, &e);
        break;
    case 'd':
        rc = text_parse_u64(arg, 0, 63, "--device", &o->device, &e);
        break;
    case 'e':
        if (arg && strcmp(arg, "speed") != 0)
            argp_error(state, "--enumerate: '%s' is not speed", arg);
        o->enumerate = true;
        o->speed = arg != NULL;
        break;
    case 'o':
        if (arg[strspn(arg, "0123456789,")])
            argp_error(state, "--only-minors: '%s' is not a list of numbers like 0,2", arg);
        o->only_minors = arg;
        break;
    case ARGP_KEY_ARG:
        argp_error(state, "unexpected argument '%s'", arg);
        break;
    case ARGP_KEY_END:
        finish_options(o, state);
        break;
    default:
        return take_flag(key, o) ? 0 : ARGP_ERR_UNKNOWN;
    }
    if (rc < 0)
        argp_error(state, "%s", e.text);
    return 0;
}

int main(int argc, char **argv)
{
    const struct argp argp = {
        option_table,
        take_option,
        "",
        "Show the GPUs that a CUDA program sees here, and optionally use one.\vWithout options it "
        "only lists them. Error numbers are CUDA's own.\n\nExit status: 0 success, 1 a CUDA error, "
        "2 out of memory (CUDA error 2), 3 no device (CUDA error 100), 4 no libcuda.so.1, "
        "5 the pattern is damaged, 64 usage error.",
        NULL,
        NULL,
        NULL
    };
    struct options o = { .load.kernel_us = 1000 };
    argp_program_version = "divvy-probe " DIVVY_VERSION;
    (void)setenv("ARGP_HELP_FMT", "no-dup-args-note", 0); /* omit argp's boilerplate note */
    if (argp_parse(&argp, argc, argv, 0, NULL, &o) != 0)
        return EXIT_OTHER;
    int rc = probe(&o);
    if (fflush(stdout) != 0 || ferror(stdout)) {
        fprintf(stderr, "divvy-probe: cannot write to standard output\n");
        return EXIT_OTHER;
    }
    return rc;
}
