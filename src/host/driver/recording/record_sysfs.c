#include "host/driver/recording/record_sysfs.h"

#include <fcntl.h>
#include <limits.h>
#include <string.h>

#include "base/file.h"
#include "base/macros.h"
#include "base/text.h"
#include "host/driver/recording/record.h"

#define FILE_BYTES_MAX 8192

struct source {
    int dir;
    const char *on;
};

/* A file that is missing or unreadable has no line. `prefix` is "" or ends with a slash. */
static void add_file(const struct source *s, const char *prefix, const char *name)
{
    auto_free char *path = text_fmt("%s%s", prefix, name);
    auto_free char *text = NULL;
    char target[PATH_MAX] = "";
    if (readlinkat(s->dir, path, target, sizeof target - 1) > 0)
        text = text_dup(file_base_name(target));
    else if (file_read(s->dir, path, FILE_BYTES_MAX, &text, NULL, NULL) < 0)
        return;
    for (size_t n = strlen(text); n && text[n - 1] == '\n'; n--)
        text[n - 1] = '\0';
    record_line(json_pack("{s:s, s:s, s:[s], s:i, s:[s]}", "call", "sysfs", "on", s->on, "in", path,
                          "code", 0, "out", text));
}

static void add_types(const struct source *s, const char *parent, const struct vgpu_host *h)
{
    static const char *const files[] = { "name", "description", "device_api",
                                         "available_instances" };
    add_file(s, parent, "nvidia/creatable_vgpu_types");
    for (size_t i = 0; i < h->type_count; i++) {
        auto_free char *type =
            text_fmt("%smdev_supported_types/nvidia-%u/", parent, h->types[i].id);
        for (size_t k = 0; k < ARRAY_LEN(files); k++)
            add_file(s, type, files[k]);
    }
}

static void add_vgpu(const struct source *s, const struct vgpu *v)
{
    AUTO(text) struct text dir = TEXT_INIT;
    if (v->vf != VGPU_NONE)
        text_addf(&dir, "virtfn%u/", v->vf);
    if (v->uuid[0])
        text_addf(&dir, "%s/", v->uuid);
    add_file(s, dir.buf, v->uuid[0] ? "mdev_type" : "nvidia/current_vgpu_type");
    add_file(s, dir.buf, "nvidia/placement_id");
    add_file(s, dir.buf, "nvidia/gpu_instance_id");
}

void record_vgpu_sysfs(const char *path, const struct gpu *c)
{
    if (!record_active())
        return;
    const struct vgpu_host *h = c->vgpu;
    auto_close int dir = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    auto_free char *on = text_fmt("gpu%u", c->index);
    const struct source s = { dir, on };
    add_file(&s, "", "sriov_totalvfs");
    add_file(&s, "", "sriov_numvfs");
    add_types(&s, "", h);
    for (uint32_t vf = 0; vf < h->vfs_enabled; vf++) {
        auto_free char *parent = text_fmt("virtfn%u/", vf);
        if (vf == 0 || vf + 1 == h->vfs_enabled)
            add_types(&s, parent, h);
    }
    for (size_t i = 0; i < h->count; i++)
        add_vgpu(&s, &h->vgpus[i]);
}
