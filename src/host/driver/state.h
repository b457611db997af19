/*
 * state.h - what a struct driver is made of; for the files of this room only.
 */
#ifndef DIVVY_HOST_DRIVER_STATE_H
#define DIVVY_HOST_DRIVER_STATE_H

#include "host/driver/driver.h"
#include "host/driver/nvml_library.h"

#define DRIVER_GPUS_MAX 256

/* NVLinks that go straight to another card. */
struct nvlink_peer {
    char bus_id[GPU_BUS_ID_SIZE];
    uint32_t links;
};

/* The last reading of a GPU's error, throttling and NVLink counters. */
struct counter_sample {
    int64_t boot_us; /* 0: none yet */
    struct telemetry meters;
    bool nvlink_known;
    uint64_t nvlink_kib; /* sent and received so far */
};

/* What does not change while a card is there; kept over driver_release. */
struct cached_gpu {
    char uuid[GPU_UUID_SIZE];
    char bus_id[GPU_BUS_ID_SIZE];
    char name[GPU_MODEL_NAME_SIZE];
    uint32_t pci_device_id;
    uint32_t index;
    int32_t numa_node; /* -1: not told */
    struct nvlink_peer links[GPU_PEERS_MAX];
    uint32_t link_count;
    uint32_t switch_links; /* NVLinks to NVSwitches, over which all cards reach each other */
    enum { GPM_NOT_ASKED, GPM_THERE, GPM_NONE } gpm; /* of the library that is open */
    bool links_asked[2];                             /* with MIG off, on: MIG turns the links off */
    struct counter_sample counters;
    struct gpu_model *gpu_models[2]; /* geometry as told with MIG off and on; NULL: not asked yet */
};

/*
 * A card whose events are waited for. When one comes, only its handle says which card that is:
 * whoever has fallen off the bus does not answer, and a call to one that hangs never returns.
 */
struct watched_gpu {
    nvmlDevice_t handle;
    char uuid[GPU_UUID_SIZE];
    char bus_id[GPU_BUS_ID_SIZE];
};

/* PCIe path between two cards, lower bus id first. */
struct pcie_path {
    char a[GPU_BUS_ID_SIZE], b[GPU_BUS_ID_SIZE];
    uint32_t path;
};

struct driver {
    struct library lib;
    char *nvml; /* NULL: the default name */
    char *driver_root;
    char version[80]; /* of the driver that the known boards were asked of */
    char **reset_argv;
    bool no_activity, gpu_activity;
    driver_gpu_model_fn gpu_model;
    void *gpu_model_arg;
    driver_progress_fn at;
    void *at_arg;
    struct cached_gpu *known;
    size_t known_count, known_alloc;
    bool unloaded;         /* a call said so: the next driver_ensure_open opens it anew */
    nvmlEventSet_t events; /* NULL: not subscribed */
    bool events_none;      /* subscribing found nothing to wait for */
    struct watched_gpu *watched;
    size_t watched_count, watched_alloc;
    struct activity *activities; /* of GPU instances; activity.c */
    size_t activity_count, activity_alloc;
    struct pcie_path *paths;
    size_t path_count, path_alloc;
};

/* Opens the library when it is not: every public function begins with it. */
int driver_ensure_open(struct driver *d, struct err *e);
/* Says which card the next calls are about; NULL: none. */
void driver_report_progress(struct driver *d, const char *gpu);
/* To be told each code that may say that the driver went away under us; gives it back. */
nvmlReturn_t driver_note_result(struct driver *d, nvmlReturn_t code);

/* Whether a call was denied, unsupported or missing, which says nothing about the GPU's health. */
bool driver_call_was_refused(nvmlReturn_t code);
/* What the caller lacks after NO_PERMISSION: "this needs root", or the capability if it is root. */
const char *driver_missing_privilege(void);

/* The entry of a card, made when there is none. Valid until the next one is made. */
struct cached_gpu *driver_cache_get(struct driver *d, const char *uuid, const char *bus_id);
struct cached_gpu *driver_cache_find(struct driver *d, const char *bus_id, int64_t index);

/* geometry.c: the board of a card in its present mode, asked once; borrowed. */
const struct gpu_model *driver_gpu_model(struct driver *d, nvmlDevice_t dev, struct cached_gpu *k,
                                         bool mig_on);
/* What compute instances fit into this instance; filled into the board once per profile. */
void driver_query_ci_profiles(struct driver *d, struct cached_gpu *k, nvmlGpuInstance_t gi,
                              uint32_t profile_id);
/* The id of the compute instance profile that fills it; false: not told. */
bool driver_full_ci_profile(struct driver *d, nvmlGpuInstance_t gi, const struct profile *p,
                            uint32_t *ret_id);

/* topology.c: asks for a card's links, once for each MIG mode. */
void driver_query_nvlinks(struct driver *d, nvmlDevice_t dev, struct cached_gpu *k, bool mig_on);
/* Fills the peers of all healthy cards; the PCIe path of a pair is asked once. */
void driver_add_peers(struct driver *d, struct snapshot *s);

/* process_list.c: adds the processes of a card; false where the driver does not list them. */
bool driver_add_processes(struct driver *d, nvmlDevice_t dev, struct gpu *c);

/* settings.c: what of them the driver tells. */
void driver_read_settings(const struct library *lib, nvmlDevice_t dev, struct gpu *c);

/* event_wait.c: an event that has a bus id gets the UUID of its card, where that is known. */
void driver_event_set_uuid(struct driver *d, struct driver_event *ev);
/* The next wait subscribes to all cards that are not skipped then. */
void driver_unsubscribe(struct driver *d);

/* health_indicators.c: what of them the driver tells; and the errors of a MIG device. */
void driver_read_health_indicators(const struct library *lib, nvmlDevice_t dev, struct gpu *c);
void driver_read_sram_errors(const struct library *lib, nvmlDevice_t mig, struct slice *s);

/* telemetry.c: what of them the driver tells at once; activity.c has the others. */
void driver_read_telemetry(const struct library *lib, nvmlDevice_t dev, struct counter_sample *last,
                           struct gpu *c);

/* slice.c: whether the GPU has a MIG device, which proves that MIG is enabled. */
bool driver_has_mig_devices(const struct library *lib, nvmlDevice_t dev);
/* Fills c->slices; leaves it empty on failure, because a partial list would look like a removal. */
nvmlReturn_t driver_add_slices(struct driver *d, nvmlDevice_t dev, struct cached_gpu *k,
                               struct gpu *c);
/* Calls `each` for every GPU instance until it returns true. */
typedef bool (*gi_fn)(nvmlGpuInstance_t gi, const nvmlGpuInstanceInfo_t *info, void *arg);
nvmlReturn_t driver_each_gi(struct driver *d, nvmlDevice_t dev, const struct gpu_model *b,
                            gi_fn each, void *arg);
/* The UUID of a MIG device; false: there is none. */
bool driver_mig_uuid(struct driver *d, nvmlDevice_t dev, uint32_t gi, uint32_t ci,
                     char uuid[GPU_UUID_SIZE]);

/* activity.c: fills the activity of the slices that are there, or of the card where that is asked. */
void driver_add_activity(struct driver *d, nvmlDevice_t dev, struct cached_gpu *k, struct gpu *c,
                         int64_t now_boot_us);
/* Before the library is closed: its samples go. */
void driver_drop_activity(struct driver *d);

/* reset.c: runs the reset command. NVML must be let go. */
int driver_run_reset(struct driver *d, const char *uuid, const char *bus_id, struct err *e);

bool driver_is_skipped(const struct driver_skip *skip, size_t n, const char *uuid,
                       const char *bus_id, int64_t index);

#endif
