import type { PeerFrame, ReplyFrame, RouterFrame } from '@trunkline/call-router';
import { InFlightMap } from '@trunkline/kernel';
import {
  type CallerNotice,
  DIRECT_FROM_BYTES,
  INLINE_BYTES_MAX,
  type PublishedNotice,
  publishedBytesOf,
  writePublished,
} from './frame-codec.js';

const UNKNOWN = '';

/** Replies that bypass the router. */
export interface DirectBatch {
  /** What to publish, by the session of its caller. */
  readonly messages: ReadonlyMap<string, Buffer>;
  /** What the router gets afterwards, in place of the replies. */
  readonly notices: readonly PublishedNotice[];
}

/** Decides which replies a responder publishes itself, which spares Redis passing their bodies through Lua. */
export class DirectReplies {
  /** The session that sent each unanswered request, if the router has named it. Empty until it first does. */
  readonly #callers = new InFlightMap<string, string>();
  #announcedCaller = UNKNOWN;
  #announcedCount = 0;
  #slots = 0;

  received(frame: RouterFrame | CallerNotice): void {
    if (frame.kind === 'caller') {
      this.#announcedCaller = frame.session;
      this.#announcedCount = frame.count;
    } else if (frame.kind === 'deliver' && this.#announcedCaller !== UNKNOWN) {
      this.#callers.set(frame.id, this.#announcedCount > 0 ? this.#announcedCaller : UNKNOWN);
      this.#announcedCount = Math.max(0, this.#announcedCount - 1);
    }
  }

  /** Call it for every batch, in order. Writes the batch to `out`, or returns undefined if it must pass through the router. */
  take(frames: readonly PeerFrame[], out: Buffer): DirectBatch | undefined {
    const batch = this.#mayBypass(frames) ? this.#batchOf(frames, out) : undefined;
    for (const frame of frames) {
      const isEnd = frame.kind === 'reply' || frame.kind === 'decline';
      if (isEnd && this.#callers.size > 0) this.#callers.delete(frame.id);
      if (frame.kind === 'attach') this.#slots = frame.slots;
    }
    return batch;
  }

  /** A batch is not divided, so that no reply overtakes another frame. */
  #mayBypass(frames: readonly PeerFrame[]): frames is readonly ReplyFrame[] {
    // A caller may send its next request before the router has freed the slot of the last. It must find another.
    if (frames.length === 0 || this.#callers.size + frames.length > this.#slots) return false;
    let totalBytes = 0;
    for (const frame of frames) {
      if (frame.kind !== 'reply' || (this.#callers.get(frame.id) ?? UNKNOWN) === UNKNOWN) return false;
      const bytes = publishedBytesOf(frame);
      if (bytes > INLINE_BYTES_MAX) return false;
      totalBytes += bytes;
    }
    return totalBytes >= frames.length * DIRECT_FROM_BYTES;
  }

  #batchOf(replies: readonly ReplyFrame[], out: Buffer): DirectBatch {
    const byCaller = new Map<string, ReplyFrame[]>();
    const notices: PublishedNotice[] = [];
    for (const reply of replies) {
      const caller = this.#callers.get(reply.id)!;
      const own = byCaller.get(caller);
      if (own === undefined) byCaller.set(caller, [reply]);
      else own.push(reply);
      notices.push({ kind: 'published', id: reply.id, caller });
    }
    const messages = new Map<string, Buffer>();
    let at = 0;
    for (const [caller, own] of byCaller) {
      const start = at;
      for (const reply of own) at = writePublished(out, at, reply);
      messages.set(caller, out.subarray(start, at));
    }
    return { messages, notices };
  }
}
