/*
 * response_head.h - reads how an HTTP answer of divvyd begins. Inside libdivvy.
 *
 * Only what divvyd sends: a status line and headers, with the length of the body.
 */
#ifndef DIVVY_LIBDIVVY_RESPONSE_HEAD_H
#define DIVVY_LIBDIVVY_RESPONSE_HEAD_H

#include <stddef.h>

#define RESPONSE_HEAD_MAX 4096u

struct response_head {
    unsigned status;    /* 200 to 599 */
    size_t size;        /* of the head itself: the body begins there */
    size_t body_length; /* at most DIVVY_ANSWER_MAX */
};

/*
 * 1 with `ret` when the first `len` bytes of an answer hold its whole head; 0: more are
 * needed; -EPROTO: not such an answer; -EFBIG: its body is too large.
 */
int response_head_parse(const char *text, size_t len, struct response_head *ret);

#endif
