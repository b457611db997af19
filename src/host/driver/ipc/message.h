/*
 * message.h - JSON messages over SOCK_SEQPACKET, one per packet.
 *
 * A message larger than MESSAGE_INLINE is sent in a memfd: the packet is {"memfd": BYTES} and
 * carries the descriptor. Messages are thus never split or too large for the socket buffer.
 *
 *     Parent to child:            Child to parent:
 *     {ask: snapshot, seq, skip}  {say: at, card, since}     card is null between GPUs
 *     {ask: step, seq, step}      {say: begin, seq}          starts a snapshot
 *     {ask: release, seq}         {say: card, seq, card, same_board}
 *     {ask: watch, seq, skip,     {say: snapshot, seq, code, text, …}   ends it
 *      every_ms}                  {say: step, seq, code, text, step}
 *     {ask: restore, seq,         {say: restored, seq, code, text, restore}
 *      restore}                   {say: released, seq}
 *                                 {say: event, seq, uuid, bus_id, xid, gi, ci}
 *                                 {say: logged, logged}      kernel log position
 *
 * If a GPU's model is unchanged (same_board), its profiles are omitted, since they are most of the
 * message.
 */
#ifndef DIVVY_HOST_DRIVER_IPC_MESSAGE_H
#define DIVVY_HOST_DRIVER_IPC_MESSAGE_H

#include "base/parse/json_fields.h"

#define MESSAGE_INLINE (32u << 10)
#define MESSAGE_MAX (64u << 20)

/*
 * Sends `take_message` and releases it. `flags` are those of send(2). -EAGAIN: it would block
 * (MSG_DONTWAIT). -EPIPE: the peer is gone.
 */
int message_send(int sock, json_t *take_message, int flags, struct err *e);

/*
 * Receives a message. Returns 1 with a new reference in `ret`, or 0 if there is none
 * (MSG_DONTWAIT). -EPIPE: the peer is gone. -EPROTO: it is malformed.
 */
int message_receive(int sock, int flags, json_t **ret, struct err *e);

#endif
