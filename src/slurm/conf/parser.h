/*
 * parser.h - Slurm's configuration files as lines of words, each with where it stood.
 *
 * Slurm writes `Key=Value Key=Value`, keys in any case, values in quotes where they have
 * spaces, `#` for the rest of a line, and a backslash where a line goes on. plugstack.conf
 * has words without `=`: they are values without a key.
 *
 *     AUTO(slurm_lines) struct slurm_lines l = SLURM_LINES_INIT;
 *     slurm_lines_parse("gres.conf", text, &l);
 *     const char *type = slurm_value(&l.lines[0], "Type");
 *
 * Lists of hosts (`node[1-3,7],login`) and of files (`/dev/nvidia[0-3]`) are read as Slurm
 * does. Pure; whoever reads files follows `Include` himself (site_read.h).
 */
#ifndef DIVVY_SLURM_CONF_PARSER_H
#define DIVVY_SLURM_CONF_PARSER_H

#include <stdbool.h>
#include <stddef.h>

#include "base/text.h"

struct slurm_setting {
    char *key; /* "" where there is none */
    char *value;
};

struct slurm_line {
    const char *file; /* borrowed from the list */
    unsigned line;    /* the first of those that belong together */
    char *text;       /* as it stands, without comment */
    struct slurm_setting *words;
    size_t count, alloc;
};

struct slurm_lines {
    struct slurm_line *lines;
    size_t count, alloc;
    char **files; /* names of all that were read */
};

#define SLURM_LINES_INIT                                                                           \
    {                                                                                              \
        .lines = NULL                                                                              \
    }

void slurm_lines_done(struct slurm_lines *l);

/* Adds the lines of one file; empty ones are left out. Whatever stands there, it can be read. */
void slurm_lines_parse(const char *file, const char *text, struct slurm_lines *ret);

/* The value of a key, or NULL. */
const char *slurm_value(const struct slurm_line *l, const char *key);

/* The last line that has this key, as Slurm lets the last one win; NULL: none. */
const struct slurm_line *slurm_find(const struct slurm_lines *l, const char *key);

/* Is `word` one of those between commas? In any case. */
bool slurm_list_has(const char *list, const char *word);

/*
 * Each name of "node[01-03,7],login" in turn: calls `each` until it returns true, which is
 * returned. At most SLURM_HOSTLIST_MAX names; what no bracket closes is taken as it stands.
 */
#define SLURM_HOSTLIST_MAX 65536u
#define SLURM_DEVICES_MAX 1024u /* files of a GRES that slurmd accepts (MAX_GRES_BITMAP) */
bool slurm_hostlist_for_each(const char *list, bool (*each)(const char *name, void *arg),
                             void *arg);

/* Is that host one of them? */
bool slurm_hostlist_has(const char *list, const char *name);

#endif
