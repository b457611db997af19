/* `divvy gpus`: shows the GPUs, their slices and their holders. */
#include <pwd.h>

#include "cmd/divvy/gpus/gpu_inventory.h"
#include "client/render/gpus_view.h"
#include "core/proto/gpu_json.h"

static const char doc[] =
    "Show the GPUs of this server, the positions of their slices, and who uses them.\vIf divvyd is "
    "not running, the data comes from the NVIDIA driver and does not include jobs.";

static const struct argp_option options[] = {
    { "long", 'l', NULL, 0, "also show UUIDs, bus addresses and the memory of each slice", 1 },
    { 0 },
};

static error_t parse(int key, char *arg, struct argp_state *state)
{
    (void)arg; /* no option takes an argument */
    if (key == 'l')
        *(bool *)state->input = true;
    return key == 'l' ? 0 : ARGP_ERR_UNKNOWN;
}

static const char *user_name(uid_t uid, void *arg)
{
    (void)arg; /* unused */
    const struct passwd *user = getpwuid(uid);
    return user ? user->pw_name : NULL;
}

int subcommand_gpus(struct session *s, int argc, char **argv)
{
    AUTO(inventory) struct inventory inv = { .gpus = NULL };
    AUTO(text) struct text t = TEXT_INIT;
    struct gpus_view_options look = { .screen = &s->screen, .user_name = user_name };
    struct subcommand_syntax words = { .options = options, .parser = parse, .doc = doc };
    subcommand_parse(s, &words, argc, argv, &look.details);
    int status = gpu_inventory_get(s, &inv);
    if (status != STATUS_OK)
        return status;
    if (s->json) {
        auto_json json_t *j = inventory_to_json(&inv);
        return subcommand_print_json(j);
    }
    gpus_draw(&inv, &look, &t);
    return subcommand_print(&t);
}
