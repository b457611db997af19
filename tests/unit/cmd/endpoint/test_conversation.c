#include "cmd/endpoint/conversation.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "base/cleanup.h"
#include "base/macros.h"
#include "base/text.h"

#define SAYS(role, text) "{`role`: `" role "`, `content`: `" text "`}"
#define OPENING SAYS("system", "Be brief.") "," SAYS("user", "Hi")
#define SECOND_TURN OPENING "," SAYS("assistant", "Hello") "," SAYS("user", "Why?")
#define CHAT(messages) "{`model`: `m`, `messages`: [" messages "]}"

static struct conversation read_in_pieces(const char *body, size_t piece)
{
    struct conversation_reader r = { 0 };
    size_t len = strlen(body), at = 0;
    while (at < len && conversation_read(&r, body + at, MIN_OF(piece, len - at)))
        at += piece;
    return r.found;
}

/* A backquote stands for a quote. The size of the pieces makes no difference. */
static struct conversation of(const char *text)
{
    auto_free char *body = text_dup(text);
    for (char *p = body; (p = strchr(p, '`'));)
        *p = '"';
    struct conversation whole = read_in_pieces(body, strlen(body));
    for (size_t piece = 1; piece < 6; piece++) {
        struct conversation split = read_in_pieces(body, piece);
        assert_memory_equal(&split, &whole, sizeof whole);
    }
    return whole;
}

static void every_turn_has_the_same_beginning(void **state)
{
    (void)state;
    struct conversation first = of(CHAT(OPENING)), second = of(CHAT(SECOND_TURN));
    struct conversation third =
        of(CHAT(SECOND_TURN "," SAYS("assistant", "So.") "," SAYS("user", "Oh")));
    assert_true(first.opening && !first.continued && second.continued);
    assert_int_equal(second.opening, first.opening);
    assert_memory_equal(&third, &second, sizeof second);
    assert_int_equal(conversation_key(&first), first.opening);
    assert_int_equal(conversation_key(&second), second.continued);
}

static void any_text_of_the_beginning_makes_another_conversation(void **state)
{
    (void)state;
    assert_int_not_equal(of(CHAT(OPENING)).opening,
                         of(CHAT(SAYS("system", "Be brief.") "," SAYS("user", "Ho"))).opening);
    /* An agent describes its environment in a first user message, and its task in a second. */
    assert_int_not_equal(of(CHAT(OPENING "," SAYS("user", "Fix it"))).opening,
                         of(CHAT(OPENING "," SAYS("user", "Test it"))).opening);
    assert_int_not_equal(
        of(CHAT(SECOND_TURN)).continued,
        of(CHAT(OPENING "," SAYS("assistant", "Hello") "," SAYS("user", "How?"))).continued);
    assert_int_not_equal(of(CHAT("{`role`: `user`, `images`: [`AAAA`]}")).opening,
                         of(CHAT("{`role`: `user`, `images`: [`AAAB`]}")).opening);
}

static void markup_and_other_fields_do_not_count(void **state)
{
    (void)state;
    static const char *const bodies[] = {
        " {`messages`:[{`content`:`Hi`,`role`:`user`}],`model`:`other`}",
        "{`system`: `At 8:15`, `messages`: [{`role`: `user`, `content`: [{`type`: `text`, "
        "`text`: `Hi`, `cache_control`: {`type`: `ephemeral`, `ttl`: `1h`}}]}]}",
        "{`tools`: [{`messages`: [{`role`: `user`}], `input`: `]}\\`\\\\`}], `a`: `messages`, "
        "`messages_of_another_kind`: [{}], `messages`: [" SAYS("user", "Hi") "]}",
        "{`input`: [{`type`: `message`, `role`: `user`, `content`: `Hi`}]}",
        "{`input`: `Hi`}",
    };
    for (size_t i = 0; i < ARRAY_LEN(bodies); i++)
        assert_int_equal(of(bodies[i]).opening, of(CHAT(SAYS("user", "Hi"))).opening);
}

static void a_tool_call_without_a_role_is_a_reply(void **state)
{
    (void)state;
    struct conversation c = of("{`input`: [" OPENING ", {`type`: `function_call`, `call_id`: `1`, "
                               "`arguments`: {`role`: `user`}}]}");
    assert_int_equal(c.opening, of(CHAT(OPENING)).opening);
    assert_true(c.continued);
}

static void other_bodies_are_no_conversation(void **state)
{
    (void)state;
    static const char *const bodies[] = {
        "",
        "\x1f\x8b{",
        "]" CHAT(OPENING),
        "[" CHAT(OPENING) "]",
        CHAT(""),
        CHAT("`a`, 1"),
        "{`prompt`: `Hi`}",
        "{}" CHAT(OPENING),
        "{`messages`: [{`role`: `user`, `content`: `cut",
    };
    for (size_t i = 0; i < ARRAY_LEN(bodies); i++) {
        struct conversation c = of(bodies[i]);
        assert_int_equal(conversation_key(&c), 0);
    }
}

static void a_nul_at_the_end_of_a_piece_is_not_lost(void **state)
{
    (void)state;
    static const char head[] = "{\"in\0", tail[] = "put\": \"Hi\"}";
    struct conversation_reader r = { 0 };
    assert_true(conversation_read(&r, head, sizeof head - 1));
    assert_false(conversation_read(&r, tail, sizeof tail - 1));
    assert_int_equal(r.found.opening, 0);
}

static void reading_ends_after_the_beginning_or_at_the_limit(void **state)
{
    (void)state;
    static const char head[] = "{\"messages\": [{\"role\": \"user\"}, {}, {", tail[] = "}, {";
    struct conversation_reader r = { 0 };
    assert_true(conversation_read(&r, head, strlen(head)));
    assert_false(conversation_read(&r, tail, strlen(tail)));

    for (int beyond = 0; beyond < 2; beyond++) {
        static const char end[] = "`messages`: [" OPENING;
        int padding = (int)(CONVERSATION_READ_MAX - strlen(end)) - 1 + beyond;
        auto_free char *body = text_fmt("{%*s%s]}", padding, "", end);
        assert_int_equal(of(body).opening == of(CHAT(OPENING)).opening, !beyond);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_turn_has_the_same_beginning),
        cmocka_unit_test(any_text_of_the_beginning_makes_another_conversation),
        cmocka_unit_test(markup_and_other_fields_do_not_count),
        cmocka_unit_test(a_tool_call_without_a_role_is_a_reply),
        cmocka_unit_test(other_bodies_are_no_conversation),
        cmocka_unit_test(a_nul_at_the_end_of_a_piece_is_not_lost),
        cmocka_unit_test(reading_ends_after_the_beginning_or_at_the_limit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
