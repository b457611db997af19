/*
 * silence.h - judges a replica that answers nobody. No I/O.
 *
 * A hung engine and a long generation look alike, so silence only starts a trial: a request that
 * the endpoint itself waits for. That is the service's probe, which asks for one token, or else
 * the third abandoned request in a row, which is kept open. An answer to anybody ends the trial.
 *
 * A server with few slots queues the probe, so it proves a hang only once no client waits ahead of
 * it. divvyd times each kind of evidence, and decides on a restart (controller/lifecycle.c).
 *
 * An answer is a successful response, or more of a stream. Monitoring, tokenizing and WebSockets
 * are not judged, nor is GET once a replica has been sent a body, because a hung engine's server
 * still answers those. Ollama's probe can reload a model, so a probe that names one is sent only
 * after 3 minutes of silence.
 *
 * The probe is sent when a client gives up on a silent replica, or has waited there for 15 seconds.
 */
#ifndef DIVVY_CMD_ENDPOINT_SILENCE_H
#define DIVVY_CMD_ENDPOINT_SILENCE_H

#include "host/servicedir/endpoint_files.h"

/* Within this time, neither a client's leaving nor the start of a stream shows anything. */
#define SILENCE_MIN_US (CLOCK_SECOND / 2)

/* Of one replica. Starts as all zeros; an answer resets it, and sets `answered_us`. */
struct silence {
    int64_t answered_us, probed_us;
    unsigned abandoned; /* requests since the last answer */
    bool probe_wanted;
    int64_t since_us[ENDPOINT_SILENCES]; /* 0: there is no such evidence */
};

/* Since when the replica's oldest open request of each kind has waited; 0: there is none. */
struct silence_waits {
    int64_t client_us, probe_us;
    int64_t kept_us; /* its client has left */
};

/* The client of a request made at `asked_us` has left. Returns true to keep the request open. */
bool silence_abandon(struct silence *s, const struct silence_waits *w, int64_t asked_us,
                     int64_t now_us);
/* Renews `since_us`. Returns true to send a probe. */
bool silence_judge(struct silence *s, const struct silence_waits *w, int64_t now_us);

#endif
