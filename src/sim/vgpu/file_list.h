/*
 * file_list.h - a list of files that should exist, and the update from one such list to the next.
 *
 * Paths are relative to the working directory. Parent directories are created as needed; those that
 * should disappear again must be listed.
 */
#ifndef DIVVY_SIM_VGPU_FILE_LIST_H
#define DIVVY_SIM_VGPU_FILE_LIST_H

#include "sim/vgpu/control_files.h"

enum listed_kind {
    LISTED_FILE,
    LISTED_WORDS,      /* a file that has a NUL for each newline of the content */
    LISTED_UNREADABLE, /* opening it fails with ENXIO; it has no content */
    LISTED_LINK,
    LISTED_DIRECTORY,
};

struct listed_file {
    char *path;
    char *content; /* of a link: its target */
    enum listed_kind kind;
    struct control control;
    bool announces; /* programs wait for it, so it changes after the files that they read next */
};

struct file_list {
    struct listed_file *files;
    size_t count, alloc;
};

void file_list_done(struct file_list *l);

/* Each adds DIR/NAME. The result is valid until the next addition. */
struct listed_file *file_list_add(struct file_list *l, const char *dir, const char *name,
                                  const char *fmt, ...) __attribute__((format(printf, 4, 5)));
/* `target` is a path like the others; the link is made relative. */
struct listed_file *file_list_add_link(struct file_list *l, const char *dir, const char *name,
                                       const char *target);
void file_list_add_directory(struct file_list *l, const char *dir, const char *name);

/* Changes the files of `before` into those of `after`, which it sorts. */
int file_list_apply(const struct file_list *before, struct file_list *after,
                    struct control_files *controls, struct err *e);

#endif
