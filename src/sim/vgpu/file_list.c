#include "sim/vgpu/file_list.h"

#include <fcntl.h>
#include <stdarg.h>
#include <string.h>
#include <sys/stat.h>

#include "base/cleanup.h"
#include "base/file.h"
#include "base/text.h"

#define NEW_FILE ".file.new"

void file_list_done(struct file_list *l)
{
    for (size_t i = 0; i < l->count; i++) {
        free(l->files[i].path);
        free(l->files[i].content);
    }
    free(l->files);
    *l = (struct file_list){ 0 };
}

struct listed_file *file_list_add(struct file_list *l, const char *dir, const char *name,
                                  const char *fmt, ...)
{
    char content[4096]; /* a page, as in sysfs */
    va_list args;
    va_start(args, fmt);
    (void)vsnprintf(content, sizeof content, fmt, args);
    va_end(args);
    ARRAY_ROOM(l->files, l->alloc, l->count + 1);
    l->files[l->count] =
        (struct listed_file){ .path = text_fmt("%s/%s", dir, name), .content = text_dup(content) };
    return &l->files[l->count++];
}

struct listed_file *file_list_add_link(struct file_list *l, const char *dir, const char *name,
                                       const char *target)
{
    AUTO(text) struct text up = TEXT_INIT;
    auto_free char *from = text_fmt("%s/", dir);
    size_t shared = 0;
    for (size_t i = 0; from[i] && from[i] == target[i]; i++)
        shared = from[i] == '/' ? i + 1 : shared;
    for (const char *c = from + shared; *c; c++)
        text_add(&up, *c == '/' ? "../" : "");
    struct listed_file *f = file_list_add(l, dir, name, "%s%s", up.buf, target + shared);
    f->kind = LISTED_LINK;
    return f;
}

void file_list_add_directory(struct file_list *l, const char *dir, const char *name)
{
    file_list_add(l, dir, name, "%s", "")->kind = LISTED_DIRECTORY;
}

static int by_path(const void *a, const void *b)
{
    return strcmp(((const struct listed_file *)a)->path, ((const struct listed_file *)b)->path);
}

static const struct listed_file *find(const struct file_list *l, const struct listed_file *f)
{
    return l->count ? bsearch(f, l->files, l->count, sizeof *f, by_path) : NULL;
}

static int write_content(const char *path, const struct listed_file *f, struct err *e)
{
    auto_free char *bytes = text_dup(f->content);
    size_t len = strlen(bytes);
    for (size_t i = 0; f->kind == LISTED_WORDS && i < len; i++)
        if (bytes[i] == '\n')
            bytes[i] = '\0';
    auto_close int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0644);
    return fd < 0 ? err_sys(e, "cannot write %s", f->path) : file_write_all(fd, bytes, len, e);
}

/* A reader must never find it empty. Most changes are of one digit, which needs no new file. */
static int put_file(const struct listed_file *f, const struct listed_file *old, struct err *e)
{
    if (old && strlen(old->content) == 2 && strlen(f->content) == 2)
        return write_content(f->path, f, e);
    int rc = write_content(NEW_FILE, f, e);
    return rc >= 0 && rename(NEW_FILE, f->path) < 0 ? err_sys(e, "cannot write %s", f->path) : rc;
}

static int put(const struct listed_file *f, const struct listed_file *old,
               struct control_files *controls, struct err *e)
{
    if (f->kind == LISTED_DIRECTORY)
        return file_mkdirs(f->path, 0755, e);
    auto_free char *dir = text_fmt("%.*s", (int)(strrchr(f->path, '/') - f->path), f->path);
    int rc = old || access(dir, F_OK) == 0 ? 0 : file_mkdirs(dir, 0755, e);
    if (rc < 0)
        return rc;
    if (f->control.kind != CONTROL_NONE)
        return control_files_put(controls, f->path, f->content, &f->control, e);
    if (f->kind == LISTED_FILE || f->kind == LISTED_WORDS)
        return put_file(f, old, e);
    rc = f->kind == LISTED_LINK ? symlink(f->content, NEW_FILE)
                                : mknod(NEW_FILE, S_IFSOCK | 0644, 0);
    if (rc < 0 || rename(NEW_FILE, f->path) < 0)
        return err_sys(e, "cannot create %s", f->path);
    return 0;
}

static int put_changed(const struct file_list *before, const struct file_list *after,
                       bool announces, struct control_files *controls, struct err *e)
{
    int rc = 0;
    for (size_t i = 0; i < after->count && rc >= 0; i++) {
        const struct listed_file *f = &after->files[i];
        const struct listed_file *old = f->announces == announces ? find(before, f) : f;
        if (!old || !text_same(old->content, f->content) || old->control.id != f->control.id)
            rc = put(f, old, controls, e);
    }
    return rc;
}

/* Links go before their targets, so that none dangles. */
enum removal_stage { REMOVE_LINKS, REMOVE_ANNOUNCEMENTS, REMOVE_THE_REST };

static int remove_stale(const struct file_list *before, const struct file_list *after,
                        enum removal_stage stage, struct control_files *controls, struct err *e)
{
    int rc = 0;
    for (size_t i = 0; i < before->count && rc >= 0; i++) {
        const struct listed_file *f = &before->files[i];
        enum removal_stage own = f->announces             ? REMOVE_ANNOUNCEMENTS
                                 : f->kind == LISTED_LINK ? REMOVE_LINKS
                                                          : REMOVE_THE_REST;
        if (own != stage || find(after, f))
            continue;
        if (f->control.kind != CONTROL_NONE)
            control_files_forget(controls, f->path);
        rc = file_remove_tree(AT_FDCWD, f->path, e);
    }
    return rc;
}

int file_list_apply(const struct file_list *before, struct file_list *after,
                    struct control_files *controls, struct err *e)
{
    if (after->count)
        qsort(after->files, after->count, sizeof *after->files, by_path);
    int rc = put_changed(before, after, false, controls, e);
    for (enum removal_stage s = REMOVE_LINKS; s <= REMOVE_THE_REST && rc >= 0; s++)
        rc = remove_stale(before, after, s, controls, e);
    return rc < 0 ? rc : put_changed(before, after, true, controls, e);
}
