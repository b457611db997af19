/*
 * graphics.h - device nodes for rendering, and hosts without per-GPU nodes.
 *
 * Vulkan on X11 opens /dev/nvidia-modeset, and EGL opens the GPU's nodes in /dev/dri. Both
 * functions read the file system below `driver_root`.
 */
#ifndef DIVVY_GRANT_GRAPHICS_H
#define DIVVY_GRANT_GRAPHICS_H

#include "grant/grant.h"

/*
 * Adds those of the nodes that exist, for a whole GPU, a share or a +gfx slice; other slices
 * cannot render. The nodes' file permissions still apply.
 */
void grant_graphics(const char *driver_root, const struct card *c, const struct part *p,
                    struct grant *g);

/* Are all GPUs behind the single node /dev/dxg, so that no device filter can separate them? */
bool grant_is_wsl2(const char *driver_root);

#endif
