/*
 * schema.h - column types for the SQL of migrations. Internal to store.
 */
#ifndef DIVVY_DAEMON_STORE_MIGRATION_SCHEMA_H
#define DIVVY_DAEMON_STORE_MIGRATION_SCHEMA_H

/*
 * A NOT NULL column with a type check. This emulates STRICT tables, which SQLite 3.34 (RHEL 9,
 * Debian 11) lacks. An INTEGER PRIMARY KEY needs no check. Existing databases with STRICT tables
 * are left as they are.
 */
#define TYPED(column, type, word)                                                                  \
    " " column " " type " NOT NULL CHECK (typeof(" column ") = '" word "')"
#define INTEGER(column) TYPED(column, "INTEGER", "integer")
#define REAL(column) TYPED(column, "REAL", "real")
#define TEXT(column) TYPED(column, "TEXT", "text")
#define BLOB(column) TYPED(column, "BLOB", "blob")
/* Nullable variants. */
#define MAYBE_INTEGER(column)                                                                      \
    " " column " INTEGER CHECK (typeof(" column ") IN ('integer', 'null'))"
#define MAYBE_TEXT(column) " " column " TEXT CHECK (typeof(" column ") IN ('text', 'null'))"

#endif
