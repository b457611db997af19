#include "host/servicedir/replica_secrets.h"

#include <fcntl.h>
#include <string.h>
#include <sys/mman.h>

#include "base/cleanup.h"
#include "base/file.h"
#include "base/parse/secret_file.h"
#include "base/strv.h"
#include "base/text.h"

int replica_secrets_read(char *const *secrets, char ***ret, struct err *e)
{
    char **variables = NULL;
    for (; secrets && *secrets; secrets++) {
        int len = (int)strcspn(*secrets, "=");
        auto_free char *value = NULL;
        int r = secret_file_read(*secrets + len + ((*secrets)[len] != '\0'), &value, e);
        if (r < 0) {
            strv_free(variables);
            return err_wrap(e, r, "cannot read the secret %.*s", len, *secrets);
        }
        auto_free char *variable = text_fmt("%.*s=%s", len, *secrets, value);
        strv_add(&variables, variable);
    }
    *ret = variables;
    return 0;
}

int replica_secrets_to_fd(char *const *secrets, int *ret_fd, struct err *e)
{
    char **variables = NULL;
    auto_close int fd = memfd_create("divvy-secrets", MFD_CLOEXEC);
    if (fd < 0)
        return err_sys(e, "cannot create a file in memory");
    int r = replica_secrets_read(secrets, &variables, e);
    for (char **v = variables; r == 0 && v && *v; v++)
        r = file_write_all(fd, *v, strlen(*v) + 1, e);
    strv_free(variables);
    if (r == 0 && lseek(fd, 0, SEEK_SET) < 0)
        r = err_sys(e, "cannot rewind a file in memory");
    if (r == 0)
        *ret_fd = take_fd(fd);
    return r;
}

int replica_secrets_from_stream(FILE *in, size_t count, char ***ret, struct err *e)
{
    char **variables = NULL;
    auto_free char *variable = NULL;
    size_t size = 0;
    for (size_t i = 0; i < count; i++) {
        ssize_t len = getdelim(&variable, &size, '\0', in);
        if (len <= 0 || variable[len - 1] || !strchr(variable, '=')) {
            /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): auto_free frees the variable */
            strv_free(variables);
            return err_set(e, -EIO, "the container's runtime did not pass the secrets on stdin");
        }
        strv_add(&variables, variable);
    }
    *ret = variables;
    return 0;
}
