/*
 * smi_parse.h - what a command line of nvidia-smi asks for.
 *
 *     nvidia-smi mig -i 0 -cgi 9,14:2 -C      mig, cards "0", cgi "9,14:2", with_compute
 */
#ifndef DIVVY_DOCTOR_SMI_PARSE_H
#define DIVVY_DOCTOR_SMI_PARSE_H

#include "doctor/facts.h"

struct smi {
    bool mig;            /* its subcommand */
    const char *gpus;    /* -i; NULL: all */
    const char *gi;      /* -gi */
    const char *mode;    /* -mig 1 */
    const char *compute; /* -c EXCLUSIVE_PROCESS */
    const char *cgi;     /* -cgi LIST */
    bool cci, dci, dgi;  /* makes compute instances; destroys these, or GPU instances */
    bool with_compute;   /* -C */
    bool lists_compute;  /* -lcip */
    const char *unknown; /* the first option that nvidia-smi does not have; NULL */
};

/* `words` stand behind nvidia-smi; the strings are borrowed from them. */
void smi_read(char *const *words, struct smi *ret);

/*
 * The cards that a command is about, as places in f->inv: at most `max`. Without -i `mig` means
 * those in MIG mode, or where none is, all that could be.
 */
size_t smi_gpus(const struct facts *f, const struct smi *s, size_t *ret, size_t max);

#endif
