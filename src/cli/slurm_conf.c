/* `divvy slurm conf` */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/sysinfo.h>
#include <unistd.h>

#include "base/file.h"
#include "base/run.h"
#include "cli/cards.h"
#include "cli/slurm.h"
#include "slurm/write.h"

#define PLUGINS "/usr/libexec/divvy/slurm"
#define KEPT_MIB 1024u /* of the machine's memory, for the system itself */

/* "slurm-wlm 22.05.8": 2205; 0: Slurm is not here. */
static uint32_t find_release(void)
{
    char *argv[] = { (char *)"slurmd", (char *)"-V", NULL };
    AUTO(run_end) struct run_end end = RUN_END_INIT;
    struct run r = { .argv = argv, .limit_us = 10 * CLOCK_SECOND, .keep_bytes = 256 };
    unsigned year, month;
    if (run_wait(&r, &end, NULL) < 0 || end.status != 0)
        return 0;
    const char *number = strpbrk(end.said, "0123456789");
    return number && sscanf(number, "%2u.%2u", &year, &month) == 2 ? year * 100 + month : 0;
}

static bool is_empty(const char *dir)
{
    auto_dir DIR *d = opendir(dir);
    for (struct dirent *entry; d && (entry = readdir(d));)
        if (entry->d_name[0] != '.')
            return false;
    return true;
}

/* All of them, or none: whoever merges them into his own has his own still. */
static int write_files(const struct session *s, const char *dir, const struct slurm_file *files)
{
    struct err e = ERR_INIT;
    if (!is_empty(dir)) {
        err_set(&e, -EEXIST,
                "%s has files already; name a new folder, and take from it what yours lack", dir);
        return verb_fail(s, &e);
    }
    int r = file_mkdirs(dir, 0755, &e);
    auto_close int fd = r == 0 ? open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
    if (r == 0 && fd < 0)
        r = err_sys(&e, "cannot open %s", dir);
    for (; r == 0 && files->name; files++)
        r = file_replace(fd, files->name, files->text, strlen(files->text), 0644, &e);
    return r < 0 ? verb_fail(s, &e) : STATUS_OK;
}

/* What is left to do by hand. */
static void add_steps(const struct slurm_host *n, const struct slurm_counts *c, const char *plugin,
                      struct text *t)
{
    text_add(t, "\nslurm.conf needs these lines:\n\n");
    slurm_add_conf_lines(t, n, c);
    if (!c->units_max) { /* whole cards alone: nothing is cut, counted or asked for */
        text_add(t, "\nThen, on each such node, restart slurmd:\n    systemctl restart slurmd\n");
        return;
    }
    text_add(t, "\nThen, on each such node, restart slurmd and let the counts follow each cut:\n"
                "    systemctl restart slurmd\n"
                "    systemctl enable --now divvy-slurm-sync\n"
                "`could-be` is not a machine: leave it out of alarms and reports.\n");
    if (access(plugin, F_OK) < 0)
        text_addf(t,
                  "There is no plugin for this Slurm yet. With its headers installed:\n"
                  "    cc -shared -fPIC -O2 -o %s /usr/share/divvy/slurm/slice.c -ldivvy\n",
                  plugin);
}

static bool has_card(const struct inventory *inv)
{
    for (size_t i = 0; i < inv->card_count; i++)
        if (inv->cards[i].pool == POOL_SLURM)
            return true;
    return false;
}

int slurm_conf(const struct session *s, const struct slurm_call *c)
{
    AUTO(slurm_counts) struct slurm_counts counts = SLURM_COUNTS_INIT;
    AUTO(inventory) struct inventory inv = { .card_count = 0 };
    AUTO(text) struct text t = TEXT_INIT;
    struct slurm_file files[SLURM_FILES_MAX];
    struct sysinfo machine;
    struct err e = ERR_INIT;
    char host[256] = "";
    int status = cards_now(s, &inv);
    if (status != STATUS_OK)
        return status;
    counts.constant = true;
    slurm_count(&inv, &counts);
    if (!has_card(&inv)) {
        err_set(&e, -ENOENT, "no card is in pool slurm; give it one: divvy pool gpu0 slurm");
        return verb_fail(s, &e);
    }
    (void)gethostname(host, sizeof host - 1); /* "" is seen in what is printed */
    host[strcspn(host, ".")] = '\0';
    uint32_t release = find_release();
    auto_free char *plugin =
        release ? text_fmt(PLUGINS "/%u.%02u/slice.so", release / 100, release % 100)
                : text_dup(PLUGINS "/slice.so");
    uint64_t mib = sysinfo(&machine) < 0 ? 0 : machine.totalram * machine.mem_unit >> 20;
    struct slurm_host n = { .name = c->node ? c->node : host,
                            .cpus = (uint32_t)sysconf(_SC_NPROCESSORS_ONLN),
                            .mem_mib = mib > 2 * KEPT_MIB ? mib - KEPT_MIB : mib,
                            .plugin = plugin,
                            .root = s->root ? s->root : getenv("DIVVY_ROOT"),
                            .release = release };
    slurm_write_files(&n, &inv, &counts, files);
    if (c->dir)
        status = write_files(s, c->dir, files);
    for (size_t i = 0; !c->dir && files[i].name; i++)
        text_addf(&t, "%s# ---- %s ----\n%s", i ? "\n" : "", files[i].name, files[i].text);
    add_steps(&n, &counts, plugin, &t);
    slurm_files_done(files);
    return status == STATUS_OK ? verb_print(&t) : status;
}
