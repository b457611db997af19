/*
 * nvidia_headers.h - the kernel module's interface, from the headers that scripts/fetch-nvidia gets.
 *
 * Structures differ between versions, so each version has its own build of the stand-in. Comments in
 * this directory name the function of nvidia-open-gpu-kernel-modules that a rule comes from. "The
 * firmware decides" marks a rule that is not in that source, and is borrowed from the simulator.
 */
#ifndef STANDIN_NVIDIA_HEADERS_H
#define STANDIN_NVIDIA_HEADERS_H

#include <nvtypes.h>

#include <nv-ioctl.h>
#include <nv_escape.h>
#include <nvmisc.h>
#include <nvos.h>
#include <nvstatus.h>

#include <class/cl0000.h>
#include <class/cl0005.h>
#include <class/cl0080.h>
#include <class/cl2080.h>
#include <class/cl2081.h>
#include <class/cl900e.h>
#include <class/clc637.h>
#include <class/clc638.h>
#include <class/clc639.h>
#include <class/clc640.h>
#include <class/clcbca.h>

#include <ctrl/ctrl0000/ctrl0000client.h>
#include <ctrl/ctrl0000/ctrl0000gpu.h>
#include <ctrl/ctrl0000/ctrl0000system.h>
#include <ctrl/ctrl0080.h>
#include <ctrl/ctrl2080.h>
#include <ctrl/ctrlc637.h>
#include <ctrl/ctrlc638.h>
#include <ctrl/ctrlcbca.h>

#endif
