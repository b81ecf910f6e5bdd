import type { BusEngine, ChannelRange, Delivery } from '@trunkline/bus/engine';
import { messageBytes } from '@trunkline/bus/internal';
import { type Clock, sleep } from '@trunkline/kernel';
import type { StoredMessage } from '../payloads/decoder.js';
import { STALL_TIMEOUT_MS, type Matcher, type WindowReader, type WindowStats, TimeSlicer } from './window-reader.js';

const DONE = Promise.resolve();

/** Reads each window through a history subscription, which every engine has. */
export class EngineWindowReader implements WindowReader {
  readonly #slicer = new TimeSlicer();

  constructor(
    private readonly engine: BusEngine,
    private readonly clock: Clock,
  ) {}

  async read(
    { channel, partition, start, end }: ChannelRange,
    matcher: Matcher,
    found: (message: StoredMessage) => void,
    signal: AbortSignal,
  ): Promise<WindowStats> {
    const stats: WindowStats = { bytes: 0 };
    let count = 0;
    const deliver = (delivery: Delivery): Promise<void> => {
      count += 1;
      stats.bytes += messageBytes(delivery);
      stats.firstMs ??= delivery.timestampMs;
      stats.lastMs = delivery.timestampMs;
      if (matcher.matches(delivery)) found(delivery);
      return this.#slicer.pause() ?? DONE;
    };
    const mode = { kind: 'history', partition, since: { offset: start }, until: { offset: end } } as const;
    const options = { channels: [channel], mode, order: 'partition', concurrency: 1, from: 'earliest' } as const;
    const subscription = await this.engine.subscribe(options, deliver);
    const ended = new AbortController();
    void subscription.ended.then(() => ended.abort());
    try {
      for (;;) {
        const before = count;
        await sleep(this.clock, STALL_TIMEOUT_MS, signal, ended.signal);
        if (ended.signal.aborted) return stats;
        signal.throwIfAborted();
        if (count === before) throw new Error(subscription.status().reason ?? 'the engine does not respond');
      }
    } finally {
      await subscription.close(0);
    }
  }

  close(): void {}
}
