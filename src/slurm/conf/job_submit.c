#include "slurm/conf/job_submit.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"

#define MARK "-- made by divvy slurm conf\n"
#define ROW "\n  [\""
#define GRES_WITH_SLASH 2311u /* since this release, plugins write gres/mig, not gres:mig */

/* clang-format off */
static const char functions[] =
    "local option = '_SLURM_SPANK_OPTION_slice_slice='\n"
    "\n"
    "local function refuse(message)\n"
    "  slurm.log_user('%s', message)\n"
    "  return slurm.ERROR\n"
    "end\n"
    "\n"
    "local function slice_option(job)\n"
    "  for i = 0, (job.spank_job_env_size or 0) - 1 do\n"
    "    local line = job.spank_job_env[i] or ''\n"
    "    if line:sub(1, #option) == option then return line:sub(#option + 1) end\n"
    "  end\n"
    "  return ''\n"
    "end\n"
    "\n"
    "-- Adds '2g.20gb' or '2g.20gb:2' to a table of counts.\n"
    "local function add(counts, item)\n"
    "  local profile, count = item:match('^([^:=]+)[:=](%d%d?%d?)$')\n"
    "  counts[profile or item] = (counts[profile or item] or 0) + (tonumber(count) or 1)\n"
    "end\n"
    "\n"
    "-- Rewrites the slices of a request and adds their memory units. Other GRES stay as they are.\n"
    "local function rewrite(job, slices)\n"
    "  local kept, counts, more, profiles, total = {}, {}, {}, {}, 0\n"
    "  for entry in (job.tres_per_node or ''):gmatch('[^,;]+') do\n"
    "    local name, item = entry:gsub('^gres[:/]', ''):match('^([^:=]*)[:=]?(.*)$')\n"
    "    local alias = name == 'gpu' and gpu_means_slice and units[item:match('^[^:=]*')]\n"
    "    if alias and not job.script then -- srun would still ask for gpu in its step\n"
    "      return refuse('write --slice ' .. item .. ' instead of --gres=gpu:' .. item)\n"
    "    elseif alias or name == 'mig' then\n"
    "      add(counts, item)\n"
    "    elseif name ~= 'unit' then\n"
    "      kept[#kept + 1] = entry\n"
    "    end\n"
    "  end\n"
    "  for item in slices:gmatch('[^,]+') do add(more, item) end\n"
    "  for profile, count in pairs(more) do counts[profile] = math.max(count, counts[profile] or 0) end\n"
    "  for profile, count in pairs(counts) do\n"
    "    if not units[profile] then\n"
    "      return refuse('there is no slice ' .. profile .. ' here; there are ' .. names)\n"
    "    end\n"
    "    if count > 0 then profiles[#profiles + 1] = profile end\n"
    "  end\n"
    "  if (job.tres_per_task or ''):find('gres[:/]mig%f[^%w_]') then\n"
    "    return refuse('slices are requested per node: use --slice or --gres=mig:PROFILE:COUNT')\n"
    "  end\n"
    "  if #profiles == 0 then return slurm.SUCCESS end\n"
    "  table.sort(profiles)\n"
    "  for _, profile in ipairs(profiles) do\n"
    "    kept[#kept + 1] = string.format('%smig:%s:%d', gres, profile, counts[profile])\n"
    "    total = total + counts[profile] * units[profile]\n"
    "  end\n"
    "  job.tres_per_node = string.format('%s,%sunit:mem:%d', table.concat(kept, ','), gres, total)\n"
    "  return slurm.SUCCESS\n"
    "end\n"
    "\n"
    "-- If this text follows a site's own script, the site's functions run first.\n"
    "local site_submit, site_modify = slurm_job_submit, slurm_job_modify\n"
    "\n"
    "function slurm_job_submit(job, ...)\n"
    "  local code = site_submit and site_submit(job, ...) or slurm.SUCCESS\n"
    "  return code ~= slurm.SUCCESS and code or rewrite(job, slice_option(job))\n"
    "end\n"
    "\n"
    "function slurm_job_modify(job, ...)\n"
    "  local code = site_modify and site_modify(job, ...) or slurm.SUCCESS\n"
    "  return code ~= slurm.SUCCESS and code or rewrite(job, '')\n"
    "end\n";
/* clang-format on */

bool slurm_job_submit_is_generated(const char *script)
{
    return !script[0] || text_starts(script, MARK);
}

/* The end of the long bracket, [[...]] or [==[...]==], that begins at `p`; NULL: none does. */
static const char *long_bracket_end(const char *p)
{
    size_t level = *p == '[' ? strspn(p + 1, "=") : 0;
    if (*p != '[' || p[level + 1] != '[')
        return NULL;
    auto_free char *close = text_fmt("]%.*s]", (int)level, p + 1);
    const char *end = strstr(p, close);
    return end ? end + strlen(close) : p + strlen(p);
}

/* The end of the Lua comment, string, word or single character at `p`. */
static const char *token_end(const char *p)
{
    bool comment = text_starts(p, "--") || text_starts(p, "#!");
    const char *end = long_bracket_end(comment ? p + 2 : p);
    if (end || comment)
        return end ? end : p + strcspn(p, "\n");
    if (*p == '"' || *p == '\'') {
        for (end = p + 1; *end && *end != *p; end++)
            end += *end == '\\' && end[1];
        return end + (*end != '\0');
    }
    for (end = p; isalnum((unsigned char)*end) || *end == '_';)
        end++;
    return end + (end == p);
}

/* Lua allows nothing after a top-level return, and Slurm's example script ends with one. */
char *slurm_job_submit_chain(const char *script)
{
    const char *tail = script;
    for (int depth = 0; *tail;) {
        auto_free char *token = text_fmt("%.*s", (int)(token_end(tail) - tail), tail);
        auto_free char *word = text_fmt(",%s,", token);
        if (!text_starts(token, "--") && strstr(token, SLURM_SUBMIT_MODULE))
            return text_dup(script);
        if (depth == 0 && text_same(token, "return"))
            break;
        depth += (strstr(",function,do,if,repeat,", word) != NULL) -
                 (strstr(",end,until,", word) != NULL);
        tail += strlen(token);
    }
    if (*tail && tail > script && tail[-1] == '\n')
        tail--;
    return text_fmt("%.*s\ndofile(debug.getinfo(1, 'S').source:match('@(.*/)') .. '%s')\n%s",
                    (int)(tail - script), script, SLURM_SUBMIT_MODULE, tail);
}

/*
 * Where GPU models disagree the smaller number counts: too few units delay a job, but too many
 * waste a GPU.
 */
static void add_profile(struct text *t, struct text *names, const struct slurm_counts *c,
                        const char *name, unsigned long units)
{
    auto_free char *key = text_fmt("[\"%s\"]", name);
    for (size_t i = 0; i < c->count; i++)
        if (strcmp(c->rows[i].name, name) == 0 && c->rows[i].units < units)
            units = c->rows[i].units;
    if (!units || strstr(t->buf, key))
        return;
    text_addf(t, "  %s = %lu,\n", key, units);
    text_addf(names, "%s%s", names->len ? ", " : "", name);
}

char *slurm_job_submit_script(const struct slurm_host *n, const struct slurm_counts *c,
                              const char *previous)
{
    struct text t = TEXT_INIT;
    AUTO(text) struct text names = TEXT_INIT;
    text_add(&t, MARK "-- Memory units of each profile. Slurm schedules slices by these.\n"
                      "local units = {\n");
    for (const char *p = previous; (p = strstr(p, ROW));) {
        p += strlen(ROW);
        size_t len = strcspn(p, "\"'\\\n");
        auto_free char *name = text_fmt("%.*s", (int)len, p);
        add_profile(&t, &names, c, name, strtoul(p + len + strspn(p + len, "\"] ="), NULL, 10));
    }
    for (size_t i = 0; i < c->count; i++)
        add_profile(&t, &names, c, c->rows[i].name, c->rows[i].units);
    text_addf(&t,
              "}\nlocal names = '%s'\nlocal gres = 'gres%c'\n"
              "-- Must be false if other nodes have fixed slices, such as Gres=gpu:2g.20gb:3.\n"
              "local gpu_means_slice = %s\n%s",
              names.buf, n->release >= GRES_WITH_SLASH ? '/' : ':',
              n->fixed_slices ? "false" : "true", functions);
    return text_take(&t);
}
