#include "core/vgpu/vgpu_json.h"

#include "base/text.h"

void vgpu_put_number(json_t *j, const char *key, uint32_t n)
{
    json_put(j, key, n == VGPU_NONE ? json_null() : json_integer(n));
}

uint32_t vgpu_get_number(struct fields *f, const char *key)
{
    return (uint32_t)fields_u64(f, key, FIELD_OPTIONAL, 0, UINT32_MAX, VGPU_NONE);
}

json_t *vgpu_to_json(const struct vgpu *v)
{
    json_t *j = json_object();
    json_put_nonempty(j, "id", vgpu_id(v));
    json_put_text(j, "type", v->type);
    vgpu_put_number(j, "vf", v->vf);
    json_put_nonempty(j, "address", v->address);
    json_put_nonempty(j, "uuid", v->uuid);
    json_put_u64(j, "mem_bytes", v->mem_bytes ? v->mem_bytes : UINT64_MAX);
    vgpu_put_number(j, "gi", v->gi);
    vgpu_put_number(j, "placement", v->placement);
    json_put_bool(j, "active", v->active);
    json_put_nonempty(j, "vm", v->vm);
    json_put_nonempty(j, "vm_name", v->vm_name);
    json_put_nonempty(j, "guest_driver", v->guest_driver);
    json_put_text(j, "license", vgpu_license_name(v->license));
    json_put_u64(j, "mem_used_bytes", v->mem_used_bytes);
    vgpu_put_number(j, "load_percent", v->load_percent);
    json_put_bool(j, "persistent", v->persistent);
    json_put_nonempty(j, "user", v->user);
    return j;
}

int vgpu_from_json(json_t *j, struct vgpu *ret, struct err *e)
{
    struct fields f;
    struct vgpu v = vgpu_blank();
    fields_open(&f, j, "vGPU", e);
    fields_copy(&f, "type", FIELD_REQUIRED, v.type, sizeof v.type);
    v.vf = vgpu_get_number(&f, "vf");
    fields_copy(&f, "address", FIELD_OPTIONAL, v.address, sizeof v.address);
    fields_copy(&f, "uuid", FIELD_OPTIONAL, v.uuid, sizeof v.uuid);
    v.mem_bytes = fields_u64(&f, "mem_bytes", FIELD_OPTIONAL, 0, INT64_MAX, 0);
    v.gi = vgpu_get_number(&f, "gi");
    v.placement = vgpu_get_number(&f, "placement");
    v.active = fields_bool(&f, "active", false);
    fields_copy(&f, "vm", FIELD_OPTIONAL, v.vm, sizeof v.vm);
    fields_copy(&f, "vm_name", FIELD_OPTIONAL, v.vm_name, sizeof v.vm_name);
    fields_copy(&f, "guest_driver", FIELD_OPTIONAL, v.guest_driver, sizeof v.guest_driver);
    v.license = vgpu_license_from_name(fields_text(&f, "license", FIELD_OPTIONAL, 32));
    v.mem_used_bytes = fields_u64(&f, "mem_used_bytes", FIELD_OPTIONAL, 0, INT64_MAX, UINT64_MAX);
    v.load_percent = vgpu_get_number(&f, "load_percent");
    v.persistent = fields_bool(&f, "persistent", false);
    fields_copy(&f, "user", FIELD_OPTIONAL, v.user, sizeof v.user);
    int code = fields_close(&f, FIELDS_LENIENT);
    if (code == 0)
        *ret = v;
    return code;
}

static json_t *type_to_json(const struct vgpu_type *t)
{
    json_t *j = json_object(), *placements = json_array();
    json_put_text(j, "name", t->name);
    json_put_u64(j, "id", t->id);
    json_put_nonempty(j, "class", t->class_name);
    json_put_u64(j, "mem_bytes", t->mem_bytes);
    json_put_u64(j, "max", t->max);
    vgpu_put_number(j, "profile_id", t->profile_id);
    json_put_u64(j, "placement_size", t->placement_size);
    for (uint32_t i = 0; i < t->placement_count; i++)
        json_add(placements, json_integer(t->placements[i]));
    json_put(j, "placements", placements);
    return j;
}

static int type_from_json(json_t *j, struct vgpu_type *t, struct err *e)
{
    struct fields f;
    fields_open(&f, j, "vGPU type", e);
    fields_copy(&f, "name", FIELD_REQUIRED, t->name, sizeof t->name);
    t->id = fields_u32(&f, "id");
    fields_copy(&f, "class", FIELD_OPTIONAL, t->class_name, sizeof t->class_name);
    t->mem_bytes = fields_u64(&f, "mem_bytes", FIELD_OPTIONAL, 0, INT64_MAX, 0);
    t->max = fields_u32(&f, "max");
    t->profile_id = vgpu_get_number(&f, "profile_id");
    t->placement_size =
        (uint32_t)fields_u64(&f, "placement_size", FIELD_OPTIONAL, 0, VGPU_PLACEMENT_MAX, 0);
    json_t *placements = fields_array(&f, "placements", FIELD_OPTIONAL, VGPU_PER_GPU_MAX);
    for (size_t i = 0; i < json_array_size(placements); i++)
        t->placements[t->placement_count++] =
            (uint8_t)json_integer_value(json_array_get(placements, i));
    return fields_close(&f, FIELDS_LENIENT);
}

json_t *vgpu_host_to_json(const struct vgpu_host *h)
{
    json_t *j = json_object(), *types = json_array(), *vgpus = json_array();
    json_put_text(j, "interface", vgpu_interface_name(h->interface));
    json_put_u64(j, "vfs_total", h->vfs_total);
    json_put_u64(j, "vfs_enabled", h->vfs_enabled);
    json_put_bool(j, "heterogeneous_capable", h->heterogeneous_capable);
    json_put_bool(j, "heterogeneous", h->heterogeneous);
    json_put_text(j, "scheduler", vgpu_scheduler_name(h->scheduler));
    json_put_bool(j, "vms_known", h->vms_known);
    json_put_u64(j, "missing", h->missing);
    json_put_nonempty(j, "restore_error", h->restore_error);
    for (size_t i = 0; i < h->count; i++)
        json_add(vgpus, vgpu_to_json(&h->vgpus[i]));
    json_put(j, "vgpus", vgpus);
    for (size_t i = 0; i < h->type_count; i++)
        json_add(types, type_to_json(&h->types[i]));
    json_put(j, "types", types);
    return j;
}

static void read_settings(struct fields *f, struct vgpu_host *h)
{
    const char *interface = fields_text(f, "interface", FIELD_OPTIONAL, 32);
    const char *scheduler = fields_text(f, "scheduler", FIELD_OPTIONAL, 32);
    for (int i = VGPU_INTERFACE_MDEV; i <= VGPU_INTERFACE_VFIO; i++)
        if (text_same(interface, vgpu_interface_name((enum vgpu_interface)i)))
            h->interface = (enum vgpu_interface)i;
    if (scheduler)
        (void)vgpu_scheduler_parse(scheduler, &h->scheduler, NULL); /* else it stays unknown */
    h->vfs_total = fields_u32(f, "vfs_total");
    h->vfs_enabled = fields_u32(f, "vfs_enabled");
    h->heterogeneous_capable = fields_bool(f, "heterogeneous_capable", false);
    h->heterogeneous = fields_bool(f, "heterogeneous", false);
    h->vms_known = fields_bool(f, "vms_known", false);
    h->missing = fields_u32(f, "missing");
    fields_copy(f, "restore_error", FIELD_OPTIONAL, h->restore_error, sizeof h->restore_error);
}

int vgpu_host_from_json(json_t *j, struct vgpu_host **ret, struct err *e)
{
    struct fields f;
    AUTO_PTR(vgpu_host_free) struct vgpu_host *h = mem_new(sizeof *h);
    fields_open(&f, j, "vgpu", e);
    read_settings(&f, h);
    json_t *types = fields_array(&f, "types", FIELD_OPTIONAL, VGPU_TYPES_MAX);
    json_t *vgpus = fields_array(&f, "vgpus", FIELD_OPTIONAL, VGPU_PER_GPU_MAX);
    int code = fields_close(&f, FIELDS_LENIENT);
    for (size_t i = 0; code == 0 && i < json_array_size(types); i++)
        code = type_from_json(json_array_get(types, i), vgpu_host_add_type(h), e);
    for (size_t i = 0; code == 0 && i < json_array_size(vgpus); i++)
        code = vgpu_from_json(json_array_get(vgpus, i), vgpu_host_add(h), e);
    if (code == 0)
        *ret = take_ptr(h);
    return code;
}
