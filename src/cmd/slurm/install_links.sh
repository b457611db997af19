#!/bin/sh
# install_links.sh FOLDER NAME...: links to slurm-commands, which lies above them.
set -e
folder=$MESON_INSTALL_DESTDIR_PREFIX/$1
case $1 in /*) folder=$DESTDIR$1 ;; esac
shift
mkdir -p "$folder"
for name in "$@"; do
    ln -sf ../slurm-commands "$folder/$name"
done
