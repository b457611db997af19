#include "sim/mps/control_program.h"

#include <string.h>
#include <sys/socket.h>

#include "base/cleanup.h"
#include "base/file.h"
#include "sim/mps/daemon.h"

#define PROGRAM "nvidia-cuda-mps-control"
#define LINK_DIR "/root/usr/bin"

int sim_mps_install(const struct machine *m, struct err *e)
{
    auto_free char *self = realpath("/proc/self/exe", NULL);
    auto_free char *dir = text_fmt("%s" LINK_DIR, machine_dir(m));
    auto_free char *link = text_fmt("%s/" PROGRAM, dir);
    if (!self)
        return err_sys(e, "cannot find this program");
    int rc = file_mkdirs(dir, 0755, e);
    return rc >= 0 && symlink(self, link) < 0 ? err_sys(e, "cannot create %s", link) : rc;
}

bool sim_mps_is_program(const char *argv0)
{
    return text_same(file_base_name(argv0), PROGRAM);
}

/* The link's own machine, since whoever starts the real program sets no DIVVY_SIM. */
static char *machine_of_link(const char *argv0)
{
    const char *at = strstr(argv0, LINK_DIR "/" PROGRAM);
    return at ? text_fmt("%.*s", (int)(at - argv0), argv0) : NULL;
}

static int send_commands(void)
{
    char line[SIM_MPS_PACKET_MAX], reply[SIM_MPS_PACKET_MAX];
    auto_close int fd = sim_mps_connect();
    if (fd < 0) {
        (void)fputs("Cannot find MPS control daemon process\n", stderr);
        return 1;
    }
    while (fgets(line, sizeof line, stdin)) {
        ssize_t n = send(fd, line, strlen(line) + 1, MSG_NOSIGNAL);
        if (n > 0)
            n = recv(fd, reply, sizeof reply, 0);
        if (n <= 0)
            return 1;
        (void)fwrite(reply + 1, 1, (size_t)n - 1, stdout);
        (void)fflush(stdout);
        if (reply[0] != '0' || text_starts(line, "quit"))
            return reply[0] != '0';
    }
    return 0;
}

/* Like the real program, it ignores commands that are given as arguments. */
int sim_mps_main(int argc, char **argv)
{
    auto_free char *machine = machine_of_link(argv[0]);
    bool foreground = argc > 1 && text_same(argv[1], "-f");
    if (foreground || (argc > 1 && text_same(argv[1], "-d")))
        return mps_daemon_run(machine, foreground);
    return send_commands();
}
