/*
 * build_tree.h - the data files of a program that runs without being installed.
 *
 * A build directory contains divvy-build-data, with links named boards, presets and systemd.
 * A program finds it from its own path, so a copy of the build works too.
 *
 *     auto_free char *presets = build_tree_data("presets");
 *     load(presets ? presets : INSTALLED_PRESETS);
 */
#ifndef DIVVY_BASE_LOCATION_BUILD_TREE_H
#define DIVVY_BASE_LOCATION_BUILD_TREE_H

/* The path of that link, or NULL if the program is in no build directory. The caller frees it. */
char *build_tree_data(const char *name);

#endif
