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

  /** Like `read`, but once there is a state, it may lack the latest records. */
  async readCached(): Promise<State> {
    return this.#last === undefined ? await this.read() : this.#state;
  }

  /** Resolves with false if the last known record is missing, because it has expired or the channel was re-created. */
  async #catchUp(): Promise<boolean> {
    let expected = this.#last;
    const { deps, channel } = this;
    const since = expected && { offset: expected.offset };
    // If the quick read fails, the subscription outlasts a short outage, or reports the cause.
    const tail = since && (await deps.engine.capabilities.admin?.readTail?.(channel, since.offset).catch(() => {}));
    for await (const record of tail ?? readHistory(deps, channel, since && { since })) {
      const { offset, timestampMs } = record;
      if (expected === undefined) this.#state.add(record);
      else if (offset !== expected.offset || timestampMs !== expected.timestampMs) return false;
      expected = undefined;
      this.#last = { offset, timestampMs };
    }
    return expected === undefined;
  }
}
