#include "paths.h"

#include <dlfcn.h>
#include <fcntl.h>
#include <link.h>
#include <sys/stat.h>

#include "base/cleanup.h"
#include "base/file.h"
#include "base/macros.h"
#include "sim/driver_root.h"

#include "gpus.h"

static bool is_file(const struct stat *st, const char *path)
{
    struct stat other;
    return stat(path, &other) == 0 && other.st_dev == st->st_dev && other.st_ino == st->st_ino;
}

/* The simulated libraries have the same names, and a link can give NVIDIA's any other. */
static enum caller identify_caller(const void *address)
{
    /* The test of the persistence daemon installs the last two. */
    static const char *const like_nvml[] = { INSTALLED "/lib/libnvidia-ml.so.1",
                                             INSTALLED "/lib/libnvidia-cfg.so.1",
                                             INSTALLED "/bin/nvidia-persistenced" };
    Dl_info library;
    struct stat st;
    if (!dladdr(address, &library) || stat(library.dli_fname, &st) < 0)
        return CALLER_OTHER;
    for (size_t i = 0; i < ARRAY_LEN(like_nvml); i++)
        if (is_file(&st, like_nvml[i]))
            return CALLER_NVML;
    return is_file(&st, INSTALLED "/cuda/libcuda.so.1") ? CALLER_CUDA : CALLER_OTHER;
}

/* A loaded library. Another one can take its place only after an unload. */
struct library {
    uintptr_t base;
    unsigned long long unloads;
};

struct search {
    uintptr_t address;
    struct library found;
};

static int match_library(struct dl_phdr_info *info, size_t size, void *data)
{
    struct search *search = data;
    (void)size;
    for (size_t i = 0; i < info->dlpi_phnum; i++) {
        const ElfW(Phdr) *segment = &info->dlpi_phdr[i];
        if (search->address - (info->dlpi_addr + segment->p_vaddr) < segment->p_memsz) {
            search->found = (struct library){ info->dlpi_addr, info->dlpi_subs };
            return 1;
        }
    }
    return 0;
}

/* NVML names thousands of paths for one command, so its library is remembered. */
enum caller paths_caller(const void *address)
{
    static _Thread_local struct library nvml;
    struct search search = { .address = (uintptr_t)address };
    if (!dl_iterate_phdr(match_library, &search))
        return CALLER_OTHER;
    if (nvml.base && nvml.base == search.found.base && nvml.unloads == search.found.unloads)
        return CALLER_NVML;
    enum caller caller = identify_caller(address);
    if (caller == CALLER_NVML)
        nvml = search.found;
    return caller;
}

static bool is_driver_path(const char *path)
{
    static const char *const prefixes[] = { "/dev/nvidia",         "/dev/char",
                                            "/proc/driver/nvidia", "/proc/devices",
                                            "/proc/modules",       "/sys/bus/pci",
                                            "/sys/module/nvidia" };
    for (size_t i = 0; path && i < ARRAY_LEN(prefixes); i++)
        if (text_starts(path, prefixes[i]))
            return true;
    return false;
}

static bool is_capability(const char *path)
{
    return text_starts(path, "/proc/driver/nvidia/capabilities/gpu") ||
           text_starts(path, "/dev/nvidia-caps/");
}

char *paths_move(const char *path, const void *caller_address)
{
    if (!is_driver_path(path) || paths_caller(caller_address) == CALLER_OTHER)
        return NULL;
    if (!gpus_enter())
        return file_under(INSTALLED "/no-machine", path);
    char *moved = file_under(gpus_root(), path);
    /*
     * The module creates an instance and its capabilities in one step. Here the files follow the
     * state, and their creator may not have got that far, or may have been killed.
     */
    if (is_capability(path) && access(moved, F_OK) < 0 && machine_is_writable(gpus_machine()))
        (void)sim_root_sync(gpus_machine(), NULL); /* or the file stays missing */
    gpus_leave();
    return moved;
}
