/* Installs the unit files, unless a package or `meson install` has put them on systemd's path. */
#include "cmd/divvy/admin/setup.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>

#include "base/location/build_tree.h"
#include "base/cleanup.h"
#include "base/file.h"
#include "base/macros.h"
#include "base/subprocess.h"

#define UNIT_BYTES_MAX 65536

static const char *const names[] = { "divvyd.service",       "divvy-job@.service",
                                     "divvy-layout.service", "divvy-mps@.service",
                                     "divvy.slice",          "divvy-board.service",
                                     "divvy-filter.service", "divvy-filter@.service",
                                     "divvy-vgpu.service" };
static const char *const dirs[] = { "/etc/systemd/system", "/run/systemd/system",
                                    "/usr/local/lib/systemd/system", "/usr/lib/systemd/system",
                                    "/lib/systemd/system" };

int setup_run(char *const argv[], struct err *e)
{
    struct subprocess run = { .argv = argv, .shown = true, .tied = true };
    AUTO(subprocess_result) struct subprocess_result end = SUBPROCESS_RESULT_INIT;
    auto_free char *who = text_fmt("%s%s%s", argv[0], argv[1] ? " " : "", argv[1] ? argv[1] : "");
    int r = subprocess_run(&run, &end, e);
    return r < 0 ? r : subprocess_check_result(&end, who, e);
}

/* Returns the path of the installed unit, or NULL. Caller frees. */
static char *find_unit(const struct setup *s, const char *name)
{
    for (size_t i = 0; i < ARRAY_LEN(dirs); i++) {
        auto_free char *dir = file_under(s->root, dirs[i]);
        auto_free char *path = text_fmt("%s/%s", dir, name);
        if (access(path, F_OK) == 0)
            return take_ptr(path);
    }
    return NULL;
}

/* A program run from its build directory installs the units of that build. */
static char *unit_source(const char *name)
{
    auto_free char *built = build_tree_data("systemd");
    return text_fmt("%s/%s", built ? built : DIVVY_UNITS, name);
}

static int install_unit(struct setup *s, const char *name, struct err *e)
{
    auto_free char *known = find_unit(s, name);
    if (known) {
        setup_report(s, SETUP_EXISTS, known, "%s", "");
        return 0;
    }
    auto_free char *source = unit_source(name);
    auto_free char *dir = file_under(s->root, dirs[0]);
    auto_free char *path = text_fmt("%s/%s", dir, name);
    auto_free char *text = NULL;
    size_t len = 0;
    int r = file_read(AT_FDCWD, source, UNIT_BYTES_MAX, &text, &len, e);
    if (r == 0 && !s->dry)
        r = file_mkdirs(dir, 0755, e);
    if (r == 0 && !s->dry) {
        auto_close int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        r = fd < 0 ? err_sys(e, "cannot open %s", dir) : file_replace(fd, name, text, len, 0644, e);
    }
    if (r == 0)
        setup_report(s, SETUP_DONE, path, "%s", "");
    return r;
}

int setup_units(struct setup *s, struct err *e)
{
    bool booted = access("/run/systemd/system", F_OK) == 0;
    size_t before = s->count;
    bool made = false;
    int r = 0;
    if (s->whole && !booted) {
        setup_report(s, SETUP_SKIP, "units", "systemd is not running on this machine");
        return 0;
    }
    for (size_t i = 0; r == 0 && i < ARRAY_LEN(names); i++)
        r = install_unit(s, names[i], e);
    for (size_t i = before; i < s->count; i++)
        made = made || s->lines[i].state == SETUP_DONE;
    char *const reload[] = { (char *)"systemctl", (char *)"daemon-reload", NULL };
    if (r == 0 && made && s->whole && !s->dry)
        r = setup_run(reload, e);
    return r;
}
