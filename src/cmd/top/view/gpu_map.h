/*
 * gpu_map.h - the map: one row for each GPU, with its tiles to scale.
 *
 *      4 │erin whisper-ft          87% 1h39m│alice embed   27m│free 1g │────────│H100
 *
 * Colour says what a part does, never whose it is, and each state also has a word. Wide terminals
 * add sensors and a sparkline, and tall ones a second line for each GPU.
 *
 * For a GPU in MIG mode, the sparkline is that of the selected job's slice.
 *
 * On a terminal, the map gets at most 40% of the lines.
 */
#ifndef DIVVY_CMD_TOP_VIEW_GPU_MAP_H
#define DIVVY_CMD_TOP_VIEW_GPU_MAP_H

#include "cmd/top/model/model.h"
#include "cmd/top/view/canvas.h"

/*
 * Draws at most `lines` lines (2 or more) from line `y`, and returns the next line. If not all GPUs
 * fit, it keeps those that are selected, faulty, free or used by the viewer.
 */
int gpu_map_draw(const struct model *m, struct canvas *c, int y, int lines);

/* The series with this address in a response of GET /v1/load, or NULL. */
json_t *gpu_map_find_series(const json_t *load, const char *address);

#endif
