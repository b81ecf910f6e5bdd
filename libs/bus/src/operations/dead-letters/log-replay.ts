import type { BusContext } from '../../core/context.js';
import type { Delivery } from '../../core/engine.js';
import { readHistory } from '../../engine-kit/read-history.js';

interface ReplayedState {
  add(record: Delivery): void;
}

/** State that is built from a channel with one partition. It holds no subscription, and reads new records on request. */
export class LogReplay<State extends ReplayedState> {
  #state: State;
  #last: Pick<Delivery, 'offset' | 'timestampMs'> | undefined;
  #running: Promise<unknown> = Promise.resolve();
  #queued: Promise<State> | undefined;

  constructor(
    private readonly deps: Pick<BusContext, 'engine' | 'clock'>,
    private readonly channel: string,
    private readonly createState: () => State,
  ) {
    this.#state = createState();
  }

  /** The state includes every record that was stored before the call. Concurrent calls share a read. */
  read(): Promise<State> {
    if (this.#queued !== undefined) return this.#queued;
    const reading = this.#running.then(async () => {
      this.#queued = undefined;
      if (await this.#catchUp()) return this.#state;
      this.#state = this.createState();
      this.#last = undefined;
      await this.#catchUp();
      return this.#state;
    });
    this.#running = reading.catch(() => {});
    this.#queued = reading;
    return reading;
  }

  /** Resolves with false if the last known record is missing, because it has expired or the channel was re-created. */
  async #catchUp(): Promise<boolean> {
    let expected = this.#last;
    for await (const record of readHistory(
      this.deps,
      this.channel,
      expected && { since: { offset: expected.offset } },
    )) {
      const { offset, timestampMs } = record;
      if (expected === undefined) this.#state.add(record);
      else if (offset !== expected.offset || timestampMs !== expected.timestampMs) return false;
      expected = undefined;
      this.#last = { offset, timestampMs };
    }
    return expected === undefined;
  }
}
