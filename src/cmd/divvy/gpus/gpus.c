#include <pwd.h>

#include "cmd/divvy/gpus/gpu_inventory.h"
#include "client/render/gpus_view.h"
#include "core/proto/gpu_json.h"

static const char doc[] =
    "The cards of this server, their slices at their true places, and who has them.\vWhen divvyd "
    "is not running, this comes from the NVIDIA driver, without the jobs.";

static const struct argp_option options[] = {
    { "long", 'l', NULL, 0, "also show UUIDs, bus addresses and the memory of each slice", 1 },
    { 0 },
};

static error_t parse(int key, char *arg, struct argp_state *state)
{
    (void)arg; /* no option here has one */
    if (key == 'l')
        *(bool *)state->input = true;
    return key == 'l' ? 0 : ARGP_ERR_UNKNOWN;
}

static const char *user_name(uid_t uid, void *arg)
{
    (void)arg; /* the system knows */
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
