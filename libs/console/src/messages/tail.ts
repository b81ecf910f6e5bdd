import type { Delivery } from '@trunkline/bus/engine';
import { messageBytes } from '@trunkline/bus/internal';
import { asError, sleep } from '@trunkline/kernel';
import { HttpError } from '../core/route.js';
import { untilAborted } from '../http/until-aborted.js';
import type { PayloadDecoder } from '../payloads/decoder.js';
import { listChannels, requireChannel } from '../scan/channels.js';
import type { ScanContext } from '../scan/scan.js';
import { TimeSlicer } from '../scan/window-reader.js';
import type { TailEvent } from './api-types.js';
import type { MessageFilter } from './filter.js';
import { createMatcher } from './matcher.js';

const MESSAGES_PER_SECOND = 50;
const MAX_BURST = 200;
const MAX_BUFFERED_BYTES = 16 * 1024 * 1024;
const FLUSH_INTERVAL_MS = 200;
const MAX_CHANNELS = 200;
const DONE = Promise.resolve();

/** The newest matches that have not been sent, and the number of older ones that were dropped. */
class TailBuffer {
  #messages: Delivery[] = [];
  #bytes = 0;
  #skipped = 0;

  add(message: Delivery): void {
    this.#messages.push(message);
    this.#bytes += messageBytes(message);
    while (this.#messages.length > MAX_BURST || (this.#bytes > MAX_BUFFERED_BYTES && this.#messages.length > 1)) {
      this.#bytes -= messageBytes(this.#messages.shift()!);
      this.#skipped += 1;
    }
  }

  /** Empties the buffer. Messages other than the newest `max` count as skipped. */
  drain(max: number): { readonly messages: readonly Delivery[]; readonly skipped: number } {
    const excess = Math.max(0, this.#messages.length - max);
    const drained = { messages: this.#messages.slice(excess), skipped: this.#skipped + excess };
    [this.#messages, this.#bytes, this.#skipped] = [[], 0, 0];
    return drained;
  }
}

/** Streams new messages at a bounded rate. A slow client misses messages; it never slows the subscription down. */
export async function* tailMessages(
  { engine, clock, hider }: ScanContext,
  decoder: PayloadDecoder,
  { channel, filter }: { readonly channel: string | undefined; readonly filter: MessageFilter },
  signal: AbortSignal,
): AsyncGenerator<TailEvent, void, undefined> {
  if (channel !== undefined) await requireChannel(engine, channel);
  const channels = channel === undefined ? (await listChannels(engine)).messages : [channel];
  if (channels.length === 0) throw new HttpError(404, 'There are no channels to follow yet.');
  if (channels.length > MAX_CHANNELS) {
    throw new HttpError(400, `A live tail follows at most ${MAX_CHANNELS} channels. Choose one.`);
  }
  const matcher = createMatcher(filter, decoder);
  const buffer = new TailBuffer();
  const slicer = new TimeSlicer();
  const options = { channels, mode: { kind: 'broadcast' }, order: 'none', concurrency: 1, from: 'latest' } as const;
  const subscription = await engine.subscribe(options, (delivery) => {
    if (matcher.matches(delivery)) buffer.add(delivery);
    return slicer.pause() ?? DONE;
  });
  try {
    yield { messages: [], skipped: 0 };
    let [permits, refilledMs] = [MAX_BURST, clock.monotonicMs()];
    let reported: string | undefined;
    for (;;) {
      await sleep(clock, FLUSH_INTERVAL_MS, signal);
      if (signal.aborted) return;
      const nowMs = clock.monotonicMs();
      permits = Math.min(MAX_BURST, permits + ((nowMs - refilledMs) * MESSAGES_PER_SECOND) / 1_000);
      refilledMs = nowMs;
      const drained = buffer.drain(Math.floor(permits));
      permits -= drained.messages.length;
      const { state, reason } = subscription.status();
      let problem = state === 'running' ? undefined : (reason ?? `the subscription is ${state}`);
      const shown = await untilAborted(hider.hide(drained.messages), signal).catch((error: unknown) => {
        problem = asError(error).message;
        return [];
      });
      const messages = shown.filter((message) => message.hidden === undefined || matcher.matches(message));
      const skipped = drained.skipped + drained.messages.length - shown.length;
      if (messages.length === 0 && skipped === 0 && problem === reported) continue;
      reported = problem;
      const summaries = messages.map((message) => decoder.summary(message));
      yield { messages: summaries, skipped, ...(problem !== undefined && { problem }) };
    }
  } finally {
    await subscription.close(0);
  }
}
