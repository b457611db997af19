"""A mode switch that stays in its middle, where an A100 has no driver, until the test lets it go on."""

import harness

# It answers in place of one function of the machine's library. Like NVIDIA's, it has a thread of its own.
SOURCE = """
#include <dlfcn.h>
#include <pthread.h>
#include <stdio.h>
#include <unistd.h>

static void *idle(void *arg)
{
    for (;;)
        pause();
    return arg;
}

__attribute__((constructor)) static void start_thread(void)
{
    pthread_t thread;
    pthread_create(&thread, NULL, idle, NULL);
}

int nvmlDeviceSetMigMode(void *gpu, unsigned mode, int *activation)
{
    int (*set)(void *, unsigned, int *) = dlsym(RTLD_NEXT, "nvmlDeviceSetMigMode");
    FILE *note = fopen(FOLDER "/unbound", "w");
    fprintf(note, "%d", getpid());
    fclose(note);
    int held = rename(FOLDER "/hold", FOLDER "/held") == 0;
    while (held && access(FOLDER "/held", F_OK) == 0)
        usleep(10000);
    int result = set(gpu, mode, activation);
    unlink(FOLDER "/unbound");
    return result;
}
"""


class HeldSwitch:
    """Holds the first mode switch of the programs that are started on the machine from now on."""

    def __init__(self, box):
        self.folder = box.folder / "switch"
        self.folder.mkdir()
        (self.folder / "hold").touch()
        source, library = self.folder / "held.c", self.folder / "libheld.so"
        source.write_text(SOURCE)
        build = "cc", "-shared", "-fPIC", "-pthread", f'-DFOLDER="{self.folder}"', "-o", library, source
        harness.run(*build, "-Wl,-z,nodelete,--no-as-needed", box.machine.env["DIVVY_NVML"], "-ldl")
        box.machine.env["DIVVY_NVML"] = str(library)

    def wait_until_begun(self):
        """Returns the PID of the process that switches."""
        harness.until((self.folder / "held").exists, "the mode switch has begun")
        return (self.folder / "unbound").read_text()

    def finish(self):
        """Fails if the process has been killed."""
        (self.folder / "held").unlink()
        harness.until(lambda: not (self.folder / "unbound").exists(), "the mode switch has run to its end")
