/*
 * The system headers that most modules use. No source file includes this one.
 *
 * Reading these headers is a fifth of a quick build, so src/meson.build precompiles them for
 * scripts/install-user and plain scripts/check. Each file must still include what it uses, as the
 * other builds need that.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
