/* Parses the slices that a job or step requests. */
#include "internal.h"

#include <stdlib.h>
#include <string.h>

unsigned request_find_profile(const struct request *r, const char *profile)
{
    unsigned i = 0;
    while (i < r->profiles && strcmp(r->items[i].profile, profile) != 0)
        i++;
    return i;
}

/* "2g.20gb", "2g.20gb:2" or "2g.20gb=2", up to the next comma. */
static bool add_item(const char *item, struct request *r)
{
    char profile[sizeof r->items[0].profile] = "";
    size_t len = strspn(item, "abcdefghijklmnopqrstuvwxyz0123456789.+-");
    char *end = (char *)item + len;
    unsigned long count = *end == ':' || *end == '=' ? strtoul(end + 1, &end, 10) : 1;
    if (!len || len >= sizeof profile || !strchr(",;(", *end) || !count ||
        count > SLICES_MAX - r->slices)
        return false;
    memcpy(profile, item, len);
    unsigned i = request_find_profile(r, profile);
    if (i == PROFILES_MAX)
        return false;
    memcpy(r->items[i].profile, profile, sizeof profile);
    r->items[i].count += (unsigned)count;
    r->profiles += i == r->profiles;
    r->slices += (unsigned)count;
    return true;
}

bool request_parse_option(const char *list, struct request *ret)
{
    *ret = (struct request){ .profiles = 0 };
    while (add_item(list, ret)) {
        list += strcspn(list, ",;(");
        if (*list != ',')
            return !*list;
        list++;
    }
    return false;
}

void request_parse_tres(const char *p, struct request *ret)
{
    *ret = (struct request){ .profiles = 0 };
    for (; p && *p; p += strcspn(p, ",;"), p += *p != '\0') {
        p += strncmp(p, "gres:", 5) == 0 || strncmp(p, "gres/", 5) == 0 ? 5 : 0;
        if (strncmp(p, "mig:", 4) == 0 && strncmp(p + 4, "none", 4) != 0)
            add_item(p + 4, ret);
        else if (all_requests && (strncmp(p, "vram:", 5) == 0 || strncmp(p, "vram=", 5) == 0))
            ret->mem_gib = (unsigned)strtoul(p + 5, NULL, 10);
    }
    if (ret->mem_gib && !ret->slices) /* for whole GPUs, Slurm has chosen a node that has enough */
        add_item(BY_MEMORY, ret);
}

bool request_contains(const struct request *all, const struct request *part)
{
    for (unsigned i = 0; i < part->profiles; i++) {
        unsigned k = request_find_profile(all, part->items[i].profile);
        if (k == all->profiles || all->items[k].count < part->items[i].count)
            return false;
    }
    return true;
}
