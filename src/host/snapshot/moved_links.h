/*
 * moved_links.h - finds the links between a snapshot and its project that somebody has moved.
 *
 * `mv best.pt archive/` moves only a link, which would come to show the next best.pt. Each link
 * therefore has an anchor: a hard link to the link itself, in the snapshot's directory anchors/. If
 * a link has left its place, the anchor's link count tells a move from a removal, and its inode
 * identifies the link in a search. The file then takes the link's new place.
 *
 * There are no anchors on a file system without hard links, and a move to another file system looks
 * like a removal. `path` is always the absolute path at which a link was made. Call these under the
 * snapshot's lock `busy`.
 */
#ifndef DIVVY_HOST_SNAPSHOT_MOVED_LINKS_H
#define DIVVY_HOST_SNAPSHOT_MOVED_LINKS_H

#include "host/snapshot/results.h"

#define LINK_MARK "/." /* begins the target of a link to the project, and of no job's own link */

/* Replaces any earlier anchor for this path. */
void anchor_add(const struct snapshot_use *u, const char *path);
/* Returns the entry for which the last link at `path` stood, or NULL. Caller frees. */
char *anchor_entry(const struct snapshot_use *u, const char *path);
/* True if that link still exists, there or elsewhere. */
bool anchor_has_link(const struct snapshot_use *u, const char *path);
/* True if the link that was made at `path` is a hard link, and `file` is a name of the same file. */
bool anchor_is_file(const struct snapshot_use *u, const char *path, const char *file);
void anchor_remove(const struct snapshot_use *u, const char *path);
/* Adds a link to a set of those that are in their places, and that need no further check. */
void anchor_mark_in_place(struct map *in_place, const char *path);
/* Removes the anchors whose links are gone, and those of hard links. No job may be running. */
void anchors_prune(const struct snapshot_use *u);

/* Replaces each moved link by its entry. It searches in and beside the project, within a limit. */
void moved_links_follow(const struct snapshot_use *u, const struct map *in_place);
/* Returns, once, an entry that could not follow its link, or NULL. Caller frees. */
char *moved_links_take_stranded(const struct snapshot_use *u);

#endif
