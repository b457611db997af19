#include "base/parse/time_parse.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>

#include "base/cleanup.h"
#include "base/clock.h"
#include "base/macros.h"
#include "base/text.h"

static int fail_syntax(const char *words, const char *what, struct err *e)
{
    return err_set(e, -EINVAL,
                   "%s: '%.64s' is not a time; write 16:40, tomorrow, now+2h or 2026-11-30T08:00",
                   what, words);
}

static int from_tm(struct tm *tm, int64_t *ret)
{
    struct tm given = *tm;
    tm->tm_isdst = -1;
    time_t t = mktime(tm);
    /* mktime turns 31 February into a day of March. */
    if (t == (time_t)-1 || tm->tm_mday != given.tm_mday || tm->tm_mon != given.tm_mon)
        return -EINVAL;
    *ret = (int64_t)t * CLOCK_SECOND;
    return 0;
}

static struct tm today(int64_t now_wall_us)
{
    time_t now = (time_t)(now_wall_us / CLOCK_SECOND);
    struct tm tm = { .tm_mday = 1 };
    (void)localtime_r(&now, &tm); /* fails beyond the year 2 billion */
    return tm;
}

/* Parses "3days", "1hour" or "90s". */
static int read_duration(const char *words, const char *what, int64_t *ret_us, struct err *e)
{
    static const struct {
        const char *word;
        int64_t us;
    } units[] = { { "second", CLOCK_SECOND },
                  { "minute", CLOCK_MINUTE },
                  { "hour", CLOCK_HOUR },
                  { "day", CLOCK_DAY },
                  { "week", 7 * CLOCK_DAY } };
    uint64_t n = 0;
    size_t digits = strspn(words, "0123456789");
    if (digits && !words[digits])
        return err_set(e, -EINVAL, "%s: now+%.32s needs a unit: s, m, h or d, as in now+%.32ss",
                       what, words, words);
    for (size_t i = 0; i < ARRAY_LEN(units); i++) {
        size_t len = strlen(units[i].word);
        if (strncasecmp(words + digits, units[i].word, len) != 0 ||
            (words[digits + len] && strcasecmp(words + digits + len, "s") != 0))
            continue;
        auto_free char *number = text_fmt("%.*s", (int)digits, words);
        int r = text_parse_u64(number, 0, 100000, what, &n, e);
        *ret_us = (int64_t)n * units[i].us;
        return r;
    }
    return text_parse_duration(words, what, ret_us, e);
}

/* Parses "16:40" or "16:40:30", with nothing after it. */
static bool read_clock(const char *words, struct tm *tm)
{
    int hour = 0, minute = 0, second = 0, used = 0;
    if (sscanf(words, "%2d:%2d%n", &hour, &minute, &used) != 2)
        return false;
    if (words[used] == ':') {
        int more = 0;
        if (sscanf(words + used, ":%2d%n", &second, &more) != 1)
            return false;
        used += more;
    }
    if (words[used] || !isdigit((unsigned char)words[0]) || hour < 0 || hour > 23 || minute < 0 ||
        minute > 59 || second < 0 || second > 59)
        return false;
    tm->tm_hour = hour;
    tm->tm_min = minute;
    tm->tm_sec = second;
    return true;
}

static int read_date(const char *words, int64_t now_wall_us, int64_t *ret)
{
    struct tm tm = today(now_wall_us);
    int year = 0, month = 0, day = 0, used = 0;
    if (sscanf(words, "%4d-%2d-%2d%n", &year, &month, &day, &used) != 3 || year < 1970)
        return -EINVAL;
    tm.tm_year = year - 1900;
    tm.tm_mon = month - 1;
    tm.tm_mday = day;
    tm.tm_hour = tm.tm_min = tm.tm_sec = 0;
    if (words[used] &&
        ((words[used] != 'T' && words[used] != ' ') || !read_clock(words + used + 1, &tm)))
        return -EINVAL;
    return from_tm(&tm, ret);
}

/* Parses "Fri" or "friday" and moves `tm` to that day. Returns the word's length, or 0. */
static size_t read_weekday(const char *words, struct tm *tm)
{
    static const char *const days[] = { "sunday",   "monday", "tuesday", "wednesday",
                                        "thursday", "friday", "saturday" };
    size_t len = 0;
    while (isalpha((unsigned char)words[len]))
        len++;
    for (int i = 0; i < 7; i++) {
        if (len < 3 || len > strlen(days[i]) || strncasecmp(words, days[i], len) != 0)
            continue;
        tm->tm_mday += (i - tm->tm_wday + 7) % 7;
        tm->tm_hour = tm->tm_min = tm->tm_sec = 0;
        return len;
    }
    return 0;
}

/*
 * Parses a named day or time into `tm`. *ret_every is its period in days, or 0 if it does not
 * recur.
 */
static int read_word(const char *words, struct tm *tm, int *ret_every)
{
    static const struct {
        const char *word;
        int hour, days;
        bool day;
    } known[] = { { "midnight", 0, 0, false },
                  { "noon", 12, 0, false },
                  { "teatime", 16, 0, false },
                  { "today", 0, 0, true },
                  { "tomorrow", 0, 1, true } };
    size_t weekday = read_weekday(words, tm);
    if (weekday) {
        *ret_every = 7;
        return !words[weekday] || (words[weekday] == ' ' && read_clock(words + weekday + 1, tm))
                   ? 0
                   : -EINVAL;
    }
    for (size_t i = 0; i < ARRAY_LEN(known); i++) {
        size_t len = strlen(known[i].word);
        const char *rest = words + len;
        if (strncasecmp(words, known[i].word, len) != 0)
            continue;
        tm->tm_hour = known[i].hour;
        tm->tm_min = tm->tm_sec = 0;
        tm->tm_mday += known[i].days;
        *ret_every = known[i].day ? 0 : 1;
        if (!*rest)
            return 0;
        return known[i].day && (*rest == 'T' || *rest == ' ') && read_clock(rest + 1, tm) ? 0
                                                                                          : -EINVAL;
    }
    return -EINVAL;
}

static int read_day(const char *words, int64_t now_wall_us, int64_t *ret)
{
    struct tm tm = today(now_wall_us);
    int every = 1;
    if (!read_clock(words, &tm) && read_word(words, &tm, &every) < 0)
        return -EINVAL;
    tm.tm_isdst = -1;
    struct tm next = tm;
    int64_t at = (int64_t)mktime(&tm) * CLOCK_SECOND;
    if (at <= now_wall_us && every) {
        next.tm_mday += every;
        at = (int64_t)mktime(&next) * CLOCK_SECOND;
    }
    *ret = at;
    return 0;
}

int timestamp_parse(const char *words, int64_t now_wall_us, const char *what, int64_t *ret_wall_us,
                    struct err *e)
{
    int64_t span = 0;
    int r;
    if (strcasecmp(words, "now") == 0) {
        *ret_wall_us = now_wall_us;
        return 0;
    }
    if (strncasecmp(words, "now+", 4) == 0) {
        r = read_duration(words + 4, what, &span, e);
        if (r == 0)
            *ret_wall_us = now_wall_us + span;
        return r;
    }
    r = read_date(words, now_wall_us, ret_wall_us);
    if (r < 0)
        r = read_day(words, now_wall_us, ret_wall_us);
    return r < 0 ? fail_syntax(words, what, e) : 0;
}

int timestamp_parse_end(const char *words, int64_t now_wall_us, int64_t begin_wall_us,
                        const char *what, int64_t *ret_wall_us, struct err *e)
{
    static const char *const once[] = { "now", "today", "tomorrow" };
    int64_t at = 0;
    int r = timestamp_parse(words, now_wall_us, what, &at, e);
    if (r < 0)
        return r;
    *ret_wall_us = at;
    for (size_t i = 0; i < ARRAY_LEN(once); i++)
        if (strncasecmp(words, once[i], strlen(once[i])) == 0)
            return 0;
    return at > begin_wall_us ? 0 : timestamp_parse(words, begin_wall_us, what, ret_wall_us, e);
}
