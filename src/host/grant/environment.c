/* Environment variables and CDI names for allocations. */
#include "host/grant/grant.h"

#include <ctype.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/strv.h"

static void add_variable(char ***env, const char *name, const struct text *value)
{
    auto_free char *entry = text_fmt("%s=%s", name, value->buf);
    strv_add(env, entry);
}

void grant_env(const struct allocation *allocations, size_t count, enum job_bind how, char ***env)
{
    AUTO(text) struct text numbers = TEXT_INIT;
    AUTO(text) struct text uuids = TEXT_INIT;
    for (size_t i = 0; i < count; i++) {
        text_addf(&numbers, "%s%zu", i ? "," : "", i);
        text_addf(&uuids, "%s%s", i ? "," : "", allocations[i].uuid);
    }
    /* Indexes start at 0 because the device filter hides all other GPUs. */
    if (how != BIND_NONE)
        add_variable(env, "CUDA_VISIBLE_DEVICES", how == BIND_INDEX ? &numbers : &uuids);
    add_variable(env, "NVIDIA_VISIBLE_DEVICES", &uuids);
    strv_add(env, "CUDA_DEVICE_ORDER=PCI_BUS_ID");
}

/* CDI names allow only letters, digits and "_-.:". */
static char cdi_char(char c)
{
    if (c == '/' || c == '@')
        return ':';
    if (c == '+') /* 1g.10gb+me */
        return '.';
    return isalnum((unsigned char)c) || strchr("_-.", c) ? c : '_';
}

void grant_cdi_name(struct text *t, const struct allocation *p)
{
    AUTO(text) struct text address = TEXT_INIT;
    allocation_add_text(&address, p);
    for (char *at = address.buf; *at; at++)
        *at = cdi_char(*at);
    text_add(t, address.buf);
}
