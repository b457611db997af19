/* The node's name, its allocatable resources and its unadmitted pods. */
#include "kubernetes/transport/node_object.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/text.h"
#include "kubernetes/transport/apiserver.h"

int node_name(const char *named, char **ret, struct err *e)
{
    char own[HOST_NAME_MAX + 1] = "";
    const char *name = named && named[0] ? named : own;
    if (name == own && gethostname(own, HOST_NAME_MAX) < 0)
        return err_sys(e, "cannot get the host name");
    for (char *c = own; *c; c++)
        *c = (char)(*c >= 'A' && *c <= 'Z' ? *c + 32 : *c);
    size_t len =
        /* The name becomes part of URL paths. */
        strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789-.");
    if (!len || len >= 190 || name[len])
        return err_set(e, -EINVAL, "'%.200s' is not a valid node name; set it with --node", name);
    *ret = text_dup(name);
    return 0;
}

int64_t node_allocatable(const json_t *node, const char *resource)
{
    const json_t *all = apiserver_value(node, "status.allocatable");
    const char *number = json_string_value(json_object_get(all, resource));
    return number ? strtoll(number, NULL, 10) : 0;
}

static bool want_device(const json_t *containers)
{
    const char *resource;
    json_t *one, *number;
    size_t i;
    json_array_foreach(containers, i, one)
    {
        json_object_foreach(apiserver_value(one, "resources.limits"), resource, number)
        {
            if (text_starts(resource, "nvidia.com/") || text_starts(resource, SHARES_DOMAIN))
                return true;
        }
    }
    return false;
}

static bool wants_device(const json_t *pod)
{
    return want_device(apiserver_value(pod, "spec.containers")) ||
           want_device(apiserver_value(pod, "spec.initContainers"));
}

char *node_unadmitted_pod(const json_t *pods)
{
    json_t *one;
    size_t i;
    json_array_foreach(json_object_get(pods, "items"), i, one)
    {
        if (!apiserver_text(one, "status.startTime")[0] && wants_device(one))
            return text_fmt("%s/%s", apiserver_text(one, "metadata.namespace"),
                            apiserver_text(one, "metadata.name"));
    }
    return NULL;
}
