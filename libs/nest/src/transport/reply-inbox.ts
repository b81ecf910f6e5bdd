import type { Delivery, Engine, Subscription } from '@trunkline/bus';

/** Partitions of the channel if it is made now; processes share them when there are more. */
const PARTITIONS = 16;
const RETENTION_MS = 600_000;
const FRAMES_AT_ONCE = 1_000;

/**
 * Where the answers to a client come: one partition of `<service>.replies`, read from now on and in no group, so that
 * clients may come and go without a rebalance. Nest's transport needs a topic `<pattern>.reply` for each pattern, with a
 * partition for each client.
 */
export class ReplyInbox {
  readonly channel: string;
  #opening: Promise<Subscription> | undefined;

  constructor(
    service: string,
    public partition: number,
    readonly engine: Engine,
    readonly receive: (answer: Delivery) => Promise<void>,
  ) {
    this.channel = `${service}.replies`;
  }

  /** Answers are received once it resolves. A failure is not kept: the next request tries again. */
  async open(): Promise<void> {
    this.#opening ??= this.#open();
    try {
      await this.#opening;
    } catch (reason) {
      this.#opening = undefined;
      throw reason;
    }
  }

  async close(): Promise<void> {
    const opened = await this.#opening?.catch(() => undefined);
    await opened?.close(0);
  }

  async #open(): Promise<Subscription> {
    const { channel, engine } = this;
    await engine.ensure([{ channel, partitions: PARTITIONS, retentionMs: RETENTION_MS, flush: 'os' }]);
    const count = (await engine.partitionCount?.(channel)) ?? 0;
    if (count > 0) this.partition %= count; // An existing channel may have fewer partitions.
    return await engine.subscribe(
      {
        channels: [channel],
        mode: { kind: 'broadcast', partition: this.partition },
        order: 'partition',
        concurrency: FRAMES_AT_ONCE,
        from: 'latest',
      },
      this.receive,
    );
  }
}

/** A partition for one more client. */
export function anyPartition(random: { below(limit: number): number }): number {
  return random.below(PARTITIONS);
}
