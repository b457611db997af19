/* The API server's address and credentials, from a kubeconfig, a URL or the pod's environment. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#include "base/cleanup.h"
#include "base/file.h"
#include "base/macros.h"
#include "config/yaml.h"
#include "kubernetes/transport/base64.h"
#include "kubernetes/transport/apiserver_internal.h"

#define ACCOUNT "/var/run/secrets/kubernetes.io/serviceaccount"
#define SPACE_MAX 256u

void apiserver_login_done(struct apiserver_login *l)
{
    for (size_t i = 0; i < ARRAY_LEN(l->files); i++)
        if (l->files[i] >= 0)
            (void)close(l->files[i]); /* a memfd */
    free(l->url);
    free(l->space);
    free(l->token_file);
    free(l->token);
    free(l->ca);
    free(l->cert);
    free(l->key);
    *l = (struct apiserver_login)APISERVER_LOGIN_INIT;
}

/* ---- in-cluster configuration ---- */

static int read_account(struct apiserver_login *l, const char *dir, struct err *e)
{
    const char *host = getenv("KUBERNETES_SERVICE_HOST"), *port = getenv("KUBERNETES_SERVICE_PORT");
    auto_free char *space = text_fmt("%s/namespace", dir);
    l->token_file = text_fmt("%s/token", dir);
    l->ca = text_fmt("%s/ca.crt", dir);
    if (!host || !host[0] || access(l->token_file, R_OK) < 0)
        return err_set(e, -ENOENT,
                       "no Kubernetes API server is configured, and this is not a pod with a "
                       "service account; use --kubeconfig");
    const char *v6 = strchr(host, ':');
    l->url = text_fmt("https://%s%s%s:%s", v6 ? "[" : "", host, v6 ? "]" : "",
                      port && port[0] ? port : "443");
    if (file_read(AT_FDCWD, space, SPACE_MAX, &l->space, NULL, NULL) == 0)
        l->space[strcspn(l->space, "\r\n")] = '\0';
    return 0;
}

/* ---- kubeconfig ---- */

static int text_in(const struct yaml_node *map, const char *key, char **ret, struct err *e)
{
    const struct yaml_node *n = map && map->kind == YAML_IS_MAP ? yaml_node_get(map, key) : NULL;
    const char *text;
    if (!n || yaml_node_is_null(n))
        return 0;
    int r = yaml_node_text(n, &text, e);
    if (r == 0 && text[0]) {
        free(*ret);
        *ret = text_dup(text);
    }
    return r;
}

/* Finds the entry `name: NAME` in `list` and returns its member `what`. */
static int find(const struct yaml_node *root, const char *list, const char *name, const char *what,
                const struct yaml_node **ret, struct err *e)
{
    const struct yaml_node *all = yaml_node_get(root, list);
    for (const struct yaml_node *n = all ? all->first : NULL; n; n = n->next) {
        const struct yaml_node *its = n->kind == YAML_IS_MAP ? yaml_node_get(n, "name") : NULL;
        const struct yaml_node *value = its ? yaml_node_get(n, what) : NULL;
        if (value && text_same(its->text, name) && value->kind == YAML_IS_MAP) {
            *ret = value;
            return 0;
        }
    }
    return yaml_node_fail(all ? all : root, e, "there is no '%.200s' in %s", name, list);
}

/*
 * Decodes embedded base64 data into a memfd, because only paths work with all TLS backends of
 * libcurl.
 */
static int decode_to_memfd(const struct yaml_node *n, int *ret_fd, char **ret_path, struct err *e)
{
    const char *text;
    AUTO(text) struct text data = TEXT_INIT;
    int r = yaml_node_text(n, &text, e);
    if (r < 0)
        return r;
    if (!base64_decode(text, &data))
        return yaml_node_fail_key(n, e, "%s is not valid base64", n->key);
    auto_close int fd = memfd_create(n->key, MFD_CLOEXEC);
    if (fd < 0 || file_write_all(fd, data.buf, data.len, NULL) < 0)
        return err_sys(e, "cannot store %s in memory", n->key);
    free(*ret_path);
    *ret_path = text_fmt("/proc/self/fd/%d", fd);
    *ret_fd = take_fd(fd);
    return 0;
}

/* Reads a path; a relative one starts at the kubeconfig's directory. */
static int path_in(const char *config, const struct yaml_node *map, const char *key, char **ret,
                   struct err *e)
{
    auto_free char *path = NULL;
    int r = text_in(map, key, &path, e);
    const char *slash = strrchr(config, '/');
    if (r == 0 && path)
        *ret = path[0] == '/' || !slash ? take_ptr(path)
                                        : text_fmt("%.*s/%s", (int)(slash - config), config, path);
    return r;
}

/* Like path_in, but embedded data in KEY-data takes precedence. */
static int file_in(const char *config, const struct yaml_node *map, const char *key, int *fd,
                   char **ret, struct err *e)
{
    auto_free char *data_key = text_fmt("%s-data", key);
    const struct yaml_node *data = yaml_node_get(map, data_key);
    if (data && !yaml_node_is_null(data))
        return decode_to_memfd(data, fd, ret, e);
    return path_in(config, map, key, ret, e);
}

static int read_user(struct apiserver_login *l, const char *config, const struct yaml_node *user,
                     struct err *e)
{
    static const char *const unsupported[] = { "exec", "auth-provider", "username" };
    for (size_t i = 0; i < ARRAY_LEN(unsupported); i++) {
        const struct yaml_node *n = yaml_node_get(user, unsupported[i]);
        if (n && !yaml_node_is_null(n))
            return yaml_node_fail_key(
                n, e, "%s is not supported; use a token or a client certificate", unsupported[i]);
    }
    int r = text_in(user, "token", &l->token, e);
    if (r == 0)
        r = path_in(config, user, "tokenFile", &l->token_file, e);
    if (r == 0)
        r = file_in(config, user, "client-certificate", &l->files[0], &l->cert, e);
    if (r == 0)
        r = file_in(config, user, "client-key", &l->files[1], &l->key, e);
    return r;
}

static int read_cluster(struct apiserver_login *l, const char *config,
                        const struct yaml_node *cluster, struct err *e)
{
    const struct yaml_node *insecure = yaml_node_get(cluster, "insecure-skip-tls-verify");
    int r = text_in(cluster, "server", &l->url, e);
    if (r == 0 && insecure)
        r = yaml_node_bool(insecure, &l->insecure, e);
    if (r == 0)
        r = file_in(config, cluster, "certificate-authority", &l->files[2], &l->ca, e);
    if (r == 0 && !l->url)
        r = yaml_node_fail(cluster, e, "the cluster has no server");
    return r;
}

static int read_config(struct apiserver_login *l, const char *path, struct err *e)
{
    AUTO_PTR(yaml_tree_free) struct yaml_tree *t = NULL;
    auto_free char *current = NULL, *cluster_name = NULL, *user_name = NULL;
    const struct yaml_node *context = NULL, *cluster = NULL, *user = NULL;
    int r = yaml_tree_read(path, &t, e);
    if (r < 0)
        return r == -ENOENT ? -EINVAL : r;
    if (t->root->kind != YAML_IS_MAP)
        return yaml_node_fail(t->root, e, "a map is expected here");
    r = text_in(t->root, "current-context", &current, e);
    if (r == 0)
        r = find(t->root, "contexts", current ? current : "", "context", &context, e);
    if (r == 0)
        r = text_in(context, "cluster", &cluster_name, e);
    if (r == 0)
        r = text_in(context, "user", &user_name, e);
    if (r == 0)
        r = text_in(context, "namespace", &l->space, e);
    if (r == 0)
        r = find(t->root, "clusters", cluster_name ? cluster_name : "", "cluster", &cluster, e);
    if (r == 0)
        r = read_cluster(l, path, cluster, e);
    if (r == 0 && user_name)
        r = find(t->root, "users", user_name, "user", &user, e);
    if (r == 0 && user)
        r = read_user(l, path, user, e);
    return r;
}

/* ---- choosing the source ---- */

int apiserver_login_read(const struct apiserver_config *config, struct apiserver_login *ret,
                         struct err *e)
{
    struct apiserver_login l = APISERVER_LOGIN_INIT;
    int r = 0;
    if (config->kubeconfig)
        r = read_config(&l, config->kubeconfig, e);
    else if (config->url)
        l.url = text_dup(config->url);
    else
        r = read_account(&l, config->account ? config->account : ACCOUNT, e);
    /* NOLINTNEXTLINE(clang-analyzer-core.NonNullParamChecker): success sets the URL */
    for (size_t len = r == 0 ? strlen(l.url) : 0; len && l.url[len - 1] == '/';)
        l.url[--len] = '\0';
    if (r == 0 && !text_starts(l.url, "https://") && !text_starts(l.url, "http://"))
        r = err_set(e, -EINVAL, "the API server's address '%.200s' is not http(s)://HOST:PORT",
                    l.url);
    if (r < 0) {
        apiserver_login_done(&l);
        return r;
    }
    if (!l.space || !l.space[0]) {
        free(l.space);
        l.space = text_dup("default");
    }
    *ret = l;
    return 0;
}
