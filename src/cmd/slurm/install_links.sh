#!/bin/sh
# install_links.sh DIR NAME...: creates a symlink DIR/NAME to ../slurm-commands for each name.
set -e
dir=$MESON_INSTALL_DESTDIR_PREFIX/$1
case $1 in /*) dir=$DESTDIR$1 ;; esac
shift
mkdir -p "$dir"
for name in "$@"; do
    ln -sf ../slurm-commands "$dir/$name"
done
