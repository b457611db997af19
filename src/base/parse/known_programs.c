#include "base/parse/known_programs.h"

#include <string.h>

#include "base/cleanup.h"
#include "base/file.h"
#include "base/macros.h"
#include "base/parse/shell_scan.h"
#include "base/parse/string_table.h"
#include "base/text.h"

static const char *const posix_shells[] = { "sh",  "bash", "rbash", "dash", "ash",
                                            "zsh", "ksh",  "mksh",  "yash", "posh" };
static const char *const other_shells[] = { "fish", "csh", "tcsh" };

static const struct wrapper wrappers[] = {
    { " env ", NULL, " -u --unset -C --chdir " },
    { " nohup setsid exec time ", NULL, "" },
    { " nice ionice ", NULL, " -n -c " },
    { " stdbuf ", NULL, " -i -o -e " },
    { " timeout ", NULL, " -k -s --kill-after --signal ", 1 },
    { " taskset ", NULL, "", 1 },
    { " numactl ", NULL, " -N -m -C --cpunodebind --membind --physcpubind " },
    { " xvfb-run ", NULL, " -e -f -n -p -s -w --server-args --server-num " },
    { " nsys ", "profile", NULL },
    { " apptainer singularity ", "exec", " -B --bind --env --pwd -H --home --overlay ", 1, true },
    { " docker podman ", "run", NULL, 1, true },
    { " srun ", NULL,
      " -n -N -c -G -t -J -p -o -e --ntasks --nodes --cpus-per-task --gpus --gpus-per-task --gres "
      "--mem --time --job-name --partition --output --error " },
    { " conda mamba micromamba ", "run", " -n --name -p --prefix --cwd " },
    { " uv ", "run",
      " -p --python -w --with --with-requirements --with-editable --extra --group --package "
      "--project --directory --env-file --index --index-url --extra-index-url " },
    { " pixi ", "run", " -e --environment --manifest-path " },
    { " poetry pdm pipenv hatch ", "run", "" },
};

enum shell_dialect program_shell_dialect(const char *word)
{
    const char *base = file_base_name(word);
    size_t len = strlen(base);
    while (len && strchr("0123456789.-", base[len - 1]))
        len--;
    auto_free char *name = text_ndup(base, len);
    if (STRING_TABLE_HAS(name, posix_shells))
        return SHELL_DIALECT_POSIX;
    return STRING_TABLE_HAS(name, other_shells) ? SHELL_DIALECT_OTHER : SHELL_DIALECT_NONE;
}

bool program_is_shell(const char *word)
{
    return program_shell_dialect(word) != SHELL_DIALECT_NONE;
}

bool program_is_posix_shell(const char *word)
{
    return program_shell_dialect(word) == SHELL_DIALECT_POSIX;
}

const struct wrapper *program_wrapper(const char *word)
{
    const char *name = file_base_name(word);
    if (strchr(name, ' '))
        return NULL;
    auto_free char *padded = text_fmt(" %s ", name);
    for (size_t i = 0; i < ARRAY_LEN(wrappers); i++)
        if (strstr(wrappers[i].names, padded))
            return &wrappers[i];
    return NULL;
}

const char *program_installed_name(const char *word)
{
    const char *name = file_base_name(word);
    auto_free char *directory = text_ndup(word, (size_t)(name - word));
    return name == word || text_ends(directory, "bin/") ? name : "";
}

static const struct wrapper *find_wrapper(char *const *words)
{
    const struct wrapper *w = program_wrapper(program_installed_name(words[0]));
    if (!w || !w->valued)
        return NULL;
    return !w->verb || text_same(words[1], w->verb) ? w : NULL;
}

/* Returns the command that the wrapper runs, which may be empty. */
static char *const *skip_wrapper(const struct wrapper *w, char *const *words)
{
    for (words += w->verb ? 2 : 1; *words && (*words)[0] == '-' && (*words)[1]; words++) {
        auto_free char *padded = text_fmt(" %s ", *words);
        if (strstr(w->valued, padded) && words[1])
            words++;
    }
    for (size_t i = 0; i < w->operands && *words; i++)
        words++;
    return words;
}

char *const *program_unwrap(char *const *words)
{
    while (words && *words) {
        const struct wrapper *w = find_wrapper(words);
        char *const *inner = w ? skip_wrapper(w, words) : words + 1;
        bool is_program = w ? text_same(*inner, "-") : !shell_is_assignment(*words);
        if (is_program)
            return words;
        words = inner;
    }
    return NULL;
}

/* Returns the interpreter's short options that take no value, which may precede the script. */
static const char *simple_letters(const char *interpreter)
{
    if (text_starts(interpreter, "python") &&
        !strpbrk(interpreter, "-_")) /* not python3-coverage */
        return "bBdEiIOPqsSuvx";
    return program_is_posix_shell(interpreter) ? "aefhklnuvx" : NULL;
}

size_t program_script_index(char *const *argv)
{
    const char *letters = simple_letters(file_base_name(argv[0]));
    size_t i = 1;
    while (letters && argv[i] && argv[i][0] == '-' && argv[i][1] &&
           !argv[i][1 + strspn(argv[i] + 1, letters)])
        i++;
    return letters && argv[i] && argv[i][0] && !strchr("-+", argv[i][0]) ? i : 0;
}
