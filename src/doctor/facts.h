/*
 * facts.h - what was seen of a machine, for doctor.h to judge.
 *
 * Plain values: whoever looks (gather.h, or a test) fills them in, and nobody asks the
 * machine again afterwards. What could not be looked at is FACT_UNKNOWN, 0, "" or NULL,
 * never a guess, and `unseen` has a sentence about it.
 */
#ifndef DIVVY_DOCTOR_FACTS_H
#define DIVVY_DOCTOR_FACTS_H

#include "base/text.h"
#include "core/gpu/inventory.h"

enum fact { FACT_UNKNOWN = 0, FACT_NO, FACT_YES };

/* An NVIDIA device on the PCI bus. */
struct pci_device {
    char bus_id[16];    /* "0000:07:00.0" */
    uint32_t pci_class; /* 0x0302 3D controller, 0x0300 display, 0x0680 NVSwitch */
    char driver[24];    /* kernel driver that has it; "": none, or not known */
};

/* Why somebody has a card open. */
enum gpu_client_kind {
    GPU_CLIENT_PROCESS = 0,
    GPU_CLIENT_JOB,       /* of Divvy: `id` is "41" */
    GPU_CLIENT_CONTAINER, /* `id` is its short id */
    GPU_CLIENT_SERVICE,   /* a monitor, or another daemon that is known */
    GPU_CLIENT_DISPLAY,
};

struct gpu_client {
    enum gpu_client_kind kind;
    pid_t pid;
    char name[64]; /* comm */
    char id[32];
    char title[48];  /* "DCGM", "the display"; "" */
    char engine[16]; /* of a container: "docker", "podman"; "" */
    char stop[96];   /* the command that ends it; "" */
};

/* Everybody who has one card open. */
struct gpu_clients {
    struct gpu_client *list;
    size_t count, alloc;
    bool seen; /* false: the caller may not look at the processes of others */
    bool drm;  /* nvidia_drm drives the display and holds every card */
};

/* What Slurm's files say of this node (slurm_facts.h). */
struct slurm_facts {
    bool known;        /* slurm.conf has it */
    bool autodetect;   /* gres.conf asks NVML */
    uint32_t gpus;     /* that slurm.conf promises */
    uint32_t listed;   /* that gres.conf lists */
    char **files;      /* their device files */
    char **missing;    /* those of them that are not there */
    char **gres_types; /* GresTypes= */
};

/* What the kubelet has been given by device plugins. */
struct kubelet_facts {
    bool known;
    char **devices; /* UUIDs under nvidia.com/…, each once */
};

/* What this session's programs are told. */
struct session_facts {
    const char *cuda_visible; /* the variable; NULL: not set. Borrowed, as all here */
    const char *cuda_order;
    const char *library_path;
    bool in_job; /* of Divvy or Slurm, which set these themselves */
};

struct facts {
    bool root;           /* the caller */
    enum fact contained; /* in a container, or another PID namespace: others are not seen */
    char kernel[80];

    /* the driver */
    bool asked;                  /* false: `driver_code` and `inv` say nothing */
    int driver_code;             /* 0, or as driver_open; -ETIMEDOUT: it does not answer */
    char driver_error_text[512]; /* its words; "" */
    int64_t patience_us;         /* how long it was waited for */
    char module[32];             /* version of the loaded kernel module; "" */
    char library[32];            /* version of the installed library; "" */
    enum fact module_built;      /* is there one for this kernel? */
    enum fact secure_boot;
    struct pci_device *devices; /* NVIDIA's */
    size_t device_count, device_alloc;
    bool devices_known;
    char **bound;         /* bus ids of cards that the module has; NULL: not known */
    char **missing_nodes; /* device files that cards or slices here need */
    uint32_t ctl_mode;    /* of /dev/nvidiactl; 0: not known */
    char ctl_group[32];
    char cuda[16]; /* version of the CUDA toolkit in /usr/local/cuda; "" */

    /* cards, as the driver shows them to this caller */
    struct inventory inv;
    struct gpu_clients *keepers; /* one a card, in its order; NULL: not looked */

    /* the same as divvyd has them, with who may give them out; without divvyd no card */
    struct inventory managed;
    enum fact daemon;     /* divvyd answers */
    enum fact configured; /* and somebody has set it up */
    bool jobs_wait;       /* in its queue */
    char *config_warning; /* why divvy.yaml is not in force; NULL */
    char *daemon_error;   /* why it has no driver; NULL */
    char *disk_shortage;  /* of its state directory (base/disk.h); NULL: none */

    char **programs; /* that run, as /proc/PID/comm has them */
    bool programs_known;
    char **tools; /* that could be run: those of facts_tools that are installed */

    char *cdi;      /* NVIDIA's specifications for containers, one after the other; NULL: none */
    char *cdi_path; /* of the first */
    bool cdi_known; /* its folders could be read */
    struct slurm_facts slurm;
    struct kubelet_facts kubelet;
    struct session_facts session;

    char **unseen; /* "the processes of other users: only root may look at them" */
};

#define FACTS_INIT                                                                                 \
    {                                                                                              \
        .devices = NULL                                                                            \
    }

void facts_done(struct facts *f);

/* Programs whose presence matters here; ends with NULL. */
extern const char *const facts_tools[];

bool strv_has(char *const *v, const char *word);
bool facts_is_running(const struct facts *f, const char *comm);
bool facts_installed(const struct facts *f, const char *tool);

/* Graphics cards on the bus, whoever has them; `driver` NULL: all. */
size_t facts_count_pci_gpus(const struct facts *f, const char *driver);

/* The branch of the loaded driver: 550; 0: not known. */
unsigned facts_driver_branch(const struct facts *f);

/* Does divvyd cut and hand out this card? */
bool facts_is_managed(const struct facts *f, const struct gpu *c);

/* And to its own queue's jobs, of which one may have a slice that no process has opened yet? */
bool facts_is_in_queue_pool(const struct facts *f, const struct gpu *c);

/* Cards and slices that a program could be given now. */
size_t facts_count_usable_devices(const struct facts *f);

/*
 * Names cards as Divvy does: after divvyd, where it knows them, else by their order. One that
 * hangs may have no address, and must not shift the names of the others.
 */
void facts_name_gpus(struct facts *f);

struct gpu_client *gpu_clients_add(struct gpu_clients *k);

#endif
