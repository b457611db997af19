#include "config/kubernetes_configmap.h"

#include <string.h>

#include "base/text.h"

static bool is_config_map(const struct yaml_node *root)
{
    const struct yaml_node *kind = root->kind == YAML_IS_MAP ? yaml_node_get(root, "kind") : NULL;
    return kind && text_same(kind->text, "ConfigMap");
}

/* True if a line begins with one of `keys` and a colon. */
static bool has_key(const char *text, const char *const *keys)
{
    for (; *keys; keys++) {
        size_t len = strlen(*keys);
        for (const char *at = text; at; at = strchr(at, '\n'), at += at != NULL)
            if (strncmp(at, *keys, len) == 0 && at[len] == ':')
                return true;
    }
    return false;
}

int configmap_unwrap(struct yaml_tree **t, const char *const *keys, struct err *e)
{
    const struct yaml_node *root = (*t)->root;
    if (!is_config_map(root))
        return 0;
    struct yaml_tree *inside = NULL;
    const struct yaml_node *data = yaml_node_get(root, "data");
    const struct yaml_node *n = data && data->kind == YAML_IS_MAP ? data->first : NULL;
    while (n && !(n->text && has_key(n->text, keys)))
        n = n->next;
    if (!n)
        return yaml_node_fail(data ? data : root, e,
                              "no file in this ConfigMap's data has the key %s:", keys[0]);
    int r = yaml_tree_parse_embedded(n, &inside, e);
    if (r < 0)
        return r;
    yaml_tree_free(*t);
    *t = inside;
    return 0;
}
