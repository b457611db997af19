/*
 * json_table.h - writes and reads a struct as a JSON object, from one row for each member.
 *
 *     #define PEER(member) JSON_AT(struct peer, member)
 *     static const struct json_row peer_rows[] = {
 *         { "bus_id", PEER(bus_id), JSON_REQUIRED },
 *         { "links", PEER(links), .max = 18 },
 *         { "minor", PEER(minor), JSON_OR_NULL, .unset = -1 },
 *         { NULL },
 *     };
 *
 *     json_t *j = json_table_write(peer_rows, &peer);
 *     int r = json_table_read(peer_rows, j, "peer", FIELDS_LENIENT, &peer, e);
 *
 * The member's C type decides the JSON type: bool, an integer, a char array, a string or strv that
 * the struct owns, or a `const char *` or `json_t *` that it borrows from the JSON. A `json_t *` is
 * an object, or with `.max` a list. Keys are written and read in the order of the rows. A nested
 * struct with the key "" has its keys in the enclosing object.
 *
 * A member is unset if it is false, "", NULL, an empty list, or the number `.unset`. A key that is
 * absent or null is read as unset, except that a nested struct is then left as it is. A number above
 * INT64_MAX is written as null.
 */
#ifndef DIVVY_BASE_PARSE_JSON_TABLE_H
#define DIVVY_BASE_PARSE_JSON_TABLE_H

#include <stddef.h>

#include "base/parse/json_fields.h"

enum json_row_flag {
    JSON_REQUIRED = 1 << 0,
    JSON_OR_NULL = 1 << 1,  /* null while it is unset */
    JSON_OMITTED = 1 << 2,  /* no key while it is unset or unknown */
    JSON_PRIVATE = 1 << 3,  /* null in json_table_write_public */
    JSON_TOLERANT = 1 << 4, /* for later releases: cuts a long text; an unknown name is `.other` */
    JSON_WRITE_ONLY = 1 << 5,
    JSON_READ_ONLY = 1 << 6,
    JSON_PRESET = 1 << 7, /* an absent key leaves the member as the caller has set it */
};

enum json_row_type {
    JSON_ROW_CUSTOM,
    JSON_ROW_BOOL,
    JSON_ROW_SIGNED,
    JSON_ROW_UNSIGNED,
    JSON_ROW_CHARS,
    JSON_ROW_STRING,
    JSON_ROW_BORROWED,
    JSON_ROW_STRV,
    JSON_ROW_VALUE,
    JSON_ROW_STRUCT,
    JSON_ROW_ARRAY,
    JSON_ROW_GROWING,
};

struct json_place {
    uint32_t offset, size; /* a size of 0: none */
};

/* Set `at` and the private members through the macros below. */
struct json_row {
    const char *key;
    struct json_member {
        enum json_row_type type;
        struct json_place value;
        struct json_place count; /* of a list, whose `value.size` is that of one item */
        uint32_t room;           /* an array's capacity, or the offset of a growing list's */
    } at;
    unsigned flags;
    int64_t min, max; /* of a number; `max` also limits bytes and items. 0: what the type holds */
    int64_t unset;    /* -1 means all bits, whatever the member's size */
    int64_t other;    /* see JSON_TOLERANT */
    size_t max_bytes; /* of a strv in total, or of an enum's name; 0: a generous default */
    /* Of a nested struct, or of a list's items. Without them, the items are numbers. */
    const struct json_row *rows;

    /*
     * Either replaces that direction. They get the member of a JSON_STRUCT_AT, and otherwise the whole
     * struct. `put` returns a new reference, or NULL to omit the key; `get` is not called for null.
     * With `.max`, `get` is given a list. A row without a member has only the directions that it
     * names.
     */
    json_t *(*put)(const void *object);
    int (*get)(json_t *value, void *object, struct err *e);
    /* For a row with the key "": keys that are handled by hand, and checks of the earlier rows. */
    void (*write)(json_t *json, const void *object);
    void (*read)(struct fields *f, void *object);

    /* private */
    const char *const *names;
    const char *(*name)(unsigned value);
    struct json_place known;
    uint32_t known_bit;
};

#define JSON_MEMBER(type, member) (((type *)0)->member)
/* clang-format off */
#define JSON_PLACE(type, member) { offsetof(type, member), sizeof JSON_MEMBER(type, member) }
#define JSON_TYPE_OF(x) _Generic(&(x), \
    bool *: JSON_ROW_BOOL, char (*)[sizeof(x)]: JSON_ROW_CHARS, char **: JSON_ROW_STRING, \
    const char **: JSON_ROW_BORROWED, char ***: JSON_ROW_STRV, json_t **: JSON_ROW_VALUE, \
    int32_t *: JSON_ROW_SIGNED, int64_t *: JSON_ROW_SIGNED, uint8_t *: JSON_ROW_UNSIGNED, \
    uint16_t *: JSON_ROW_UNSIGNED, uint32_t *: JSON_ROW_UNSIGNED, uint64_t *: JSON_ROW_UNSIGNED)

#define JSON_AT(type, member) { JSON_TYPE_OF(JSON_MEMBER(type, member)), JSON_PLACE(type, member) }
/* These three take `.rows`. A growing list is one for ARRAY_ROOM. */
#define JSON_STRUCT_AT(type, member) { JSON_ROW_STRUCT, JSON_PLACE(type, member) }
#define JSON_ARRAY_AT(type, items, count) \
    { JSON_ROW_ARRAY, JSON_PLACE(type, items[0]), JSON_PLACE(type, count), \
      sizeof JSON_MEMBER(type, items) / sizeof JSON_MEMBER(type, items[0]) }
#define JSON_GROWING_AT(type, items, count, alloc) \
    { JSON_ROW_GROWING, { offsetof(type, items), sizeof JSON_MEMBER(type, items[0]) }, \
      JSON_PLACE(type, count), offsetof(type, alloc) }

/* A nested object whose `.rows` are members of the same struct. */
#define JSON_GROUP { JSON_ROW_STRUCT }

/* Lets a JSON_STRUCT_AT use JSON_WITH(NAME) instead of rows: NAME_to_json and NAME_from_json. */
#define JSON_DEFINE_WITH(name) \
    static json_t *put_##name##_json(const void *member) { return name##_to_json(member); } \
    static int get_##name##_json(json_t *value, void *member, struct err *e) \
    { return name##_from_json(value, member, e); }
#define JSON_WITH(name) .put = put_##name##_json, .get = get_##name##_json

/* A time or duration in microseconds. */
#define JSON_TIME .max = FIELD_WALL_MAX_US

/* An enum by name, from an array or from a function of the values 0 to `last`. NULL is null. */
#define JSON_NAMES(array) .names = (array), .max = sizeof(array) / sizeof *(array) - 1
#define JSON_NAMED_BY(function, last) .name = (function), .max = (last)

/* Unknown, and so null, while the other member is 0 or NULL. */
#define JSON_IF(type, member) .known = JSON_PLACE(type, member)
/* The same for one bit of it, or for a bool with `true`. Reading all its rows sets the bit. */
#define JSON_KNOWN(type, member, bit) JSON_IF(type, member), .known_bit = (bit)
/* clang-format on */

/* New references. */
json_t *json_table_write(const struct json_row *rows, const void *object);
json_t *json_table_write_public(const struct json_row *rows, const void *object);

/*
 * `what` begins the error message. Lists and strings must be empty at first. After a failure the
 * object is partly read, and the caller frees what it owns.
 */
int json_table_read(const struct json_row *rows, json_t *json, const char *what,
                    enum fields_rule rule, void *object, struct err *e);

/* The same for an object that also has other keys. */
void json_table_put(json_t *json, const struct json_row *rows, const void *object);
void json_table_get(struct fields *f, const struct json_row *rows, enum fields_rule rule,
                    void *object);

#endif
