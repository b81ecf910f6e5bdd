import type { Call, StreamCall } from '../core/contracts/contract.js';

/**
 * Marks a call whose responder decides for each request whether it has one reply or several. A request counts as an open
 * stream only from its first item on. Its caller sends `tl-silence-ms` without `tl-credit`, and grants credit after that item.
 */
export interface MayStream {
  readonly mayStream: true;
}

export function mayStream(call: object): boolean {
  return (call as Partial<MayStream>).mayStream === true;
}

/** Several replies to a call with {@link MayStream}: the result of its handler, and of its caller's `request`. */
export class StreamedReply {
  constructor(readonly items: AsyncIterableIterator<unknown>) {}
}

/** The contract of the stream that carries a call's replies. */
export function streamOfReplies(
  call: Call<unknown, unknown, never, never>,
): StreamCall<unknown, unknown, never, never> {
  return { ...call, kind: 'stream', item: call.reply };
}
