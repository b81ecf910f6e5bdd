import type { BusContext } from '../../core/context.js';
import type { Delivery, OutgoingMessage } from '../../core/engine.js';
import { readHistory } from '../../engine-kit/read-history.js';

/** More than the markers of one batch of repairs. */
const PEEK_RECORDS = 256;

interface ReplayedState {
  /** Called before the channel is read from its start. */
  prepare?(): Promise<void>;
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

  /** The state so far, which is empty before the first read. */
  get cached(): State {
    return this.#state;
  }

  /** Whether the state already has the records before the offset `end`, and no others. */
  endsAt(end: number): boolean {
    return this.#last?.offset === end - 1;
  }

  /** Like `read`, but once there is a state, it reads nothing and so may lack the latest records. */
  async readCached(): Promise<State> {
    return this.#last === undefined ? await this.read() : this.#state;
  }

  /** Like `read`, but may stop once the state `includes` a record that the caller has just written. */
  async readUntil(includes: (state: State) => boolean): Promise<State> {
    const peek = async (): Promise<void> => {
      if (this.#last === undefined || includes(this.#state)) return;
      const records = await this.deps.engine.capabilities.admin.peek?.(this.channel, this.#last.offset, PEEK_RECORDS);
      await this.#add(records ?? []);
    };
    // After a failure, `read` outlasts a short outage or reports the cause.
    await (this.#running = this.#running.then(peek).catch(() => {}));
    return includes(this.#state) ? this.#state : await this.read();
  }

  /**
   * Publishes records to the channel. If they directly follow the last known one, no other process has written in
   * between, so they are added to the state without a read.
   */
  async append(messages: readonly OutgoingMessage[]): Promise<void> {
    const stored: Delivery[] = [];
    const reporting = messages.map((message): OutgoingMessage => ({
      ...message,
      onPosition: (position) => stored.push({ ...message, ...position, partition: 0, key: null, attempt: 1 }),
    }));
    await this.deps.engine.publish(reporting);
    this.#running = this.#running.then(() => {
      for (const record of stored) if (record.offset === (this.#last?.offset ?? -1) + 1) this.#apply(record);
    });
  }

  async #catchUp(): Promise<boolean> {
    if (this.#last === undefined) await this.#state.prepare?.();
    return await this.#add(
      readHistory(this.deps, this.channel, this.#last && { since: { offset: this.#last.offset } }),
    );
  }

  /**
   * Adds records that start with the last known one. Resolves with false if that one is missing, because it has expired
   * or the channel was re-created.
   */
  async #add(records: Iterable<Delivery> | AsyncIterable<Delivery>): Promise<boolean> {
    let expected = this.#last;
    for await (const record of records) {
      if (expected === undefined) this.#apply(record);
      else if (record.offset !== expected.offset || record.timestampMs !== expected.timestampMs) return false;
      expected = undefined;
    }
    return expected === undefined;
  }

  #apply(record: Delivery): void {
    this.#state.add(record);
    this.#last = { offset: record.offset, timestampMs: record.timestampMs };
  }
}
