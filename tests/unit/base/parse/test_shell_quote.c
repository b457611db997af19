/* base/parse/shell_quote.h: a line that can be typed again. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/cleanup.h"
#include "base/parse/shell_quote.h"

#define WORDS(...) ((char *[]){ __VA_ARGS__, NULL })

static void words_have_quotes_where_a_shell_would_change_them(void **state)
{
    (void)state;
    AUTO(text) struct text t = TEXT_INIT;
    text_add(&t, "divvy submit");
    shell_quote_args(&t, WORDS("--env=A=1", "my run", "it's", "$HOME", "", "größe"), 6);
    assert_string_equal(t.buf, "divvy submit --env=A=1 'my run' 'it'\\''s' '$HOME' '' größe");
}

static void a_shells_operators_work_in_its_command(void **state)
{
    (void)state;
    AUTO(text) struct text t = TEXT_INIT;
    shell_quote_bash_command(&t, WORDS("cd", "my data", "&&", "ls", "$X"), NULL);
    assert_string_equal(t.buf, "bash -c 'cd \"my data\" && ls $X'");
    text_clear(&t);
    shell_quote_bash_command(&t, WORDS("echo 'a b' | wc"), NULL);
    assert_string_equal(t.buf, "bash -c 'echo '\\''a b'\\'' | wc'");
    text_clear(&t);
    shell_quote_bash_command(&t, WORDS("source", "venv/bin/activate"), "python3 train.py");
    assert_string_equal(t.buf, "bash -c 'source venv/bin/activate && python3 train.py'");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(words_have_quotes_where_a_shell_would_change_them),
        cmocka_unit_test(a_shells_operators_work_in_its_command),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
