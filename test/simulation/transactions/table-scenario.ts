import { isDeepStrictEqual } from 'node:util';
import type { Producer } from '@trunkline/kafka-client';
import type { SimHost } from '../system/host.js';
import { CommittedReader } from './committed-reader.js';
import { type Scenario, type ScenarioContext, type TopicShape, indexesOf } from './environment.js';
import { type Transaction, TransactionLedger } from './ledger.js';
import { type StoredLog, storedLogs } from './stored-log.js';
import { TableHistory, type TableWrite, tableOf } from './table-history.js';
import { PRODUCER_OPTIONS, Transactor } from './transactor.js';

export const TABLE: TopicShape = { name: 'table', partitions: 2 };
const SEGMENT_MS = 400;
/** A few keys change constantly. The others change rarely, so that their last write goes through many cleanings. */
const KEYS = { hot: 3, cold: 25 };
const TRANSACTORS_MAX = 2;

/** A compacted topic with plain and transactional writes and tombstones. The latest value of every key must survive. */
export class TableScenario implements Scenario {
  readonly topics: Scenario['topics'];
  readonly #ledger: TransactionLedger;
  readonly #histories = indexesOf(TABLE).map(() => new TableHistory());
  readonly #readers: CommittedReader[] = [];
  /** The processes that are still writing. */
  readonly #writers = new Set<SimHost>();
  #transactors: SimHost[] = [];
  #lastReader: CommittedReader | undefined;
  #nextValue = 0;

  constructor(private readonly context: ScenarioContext) {
    const { random } = context.sim;
    this.#ledger = new TransactionLedger(context.state.violations);
    const configs = {
      'cleanup.policy': 'compact',
      'segment.ms': String(SEGMENT_MS + random.below(SEGMENT_MS)),
      // A small index keeps the cleaner from merging all segments into one.
      'segment.index.bytes': random.chance(50) ? '100' : '4096',
      'min.cleanable.dirty.ratio': '0',
      'delete.retention.ms': String(1_000 + random.below(2_000)),
    };
    this.topics = [{ ...TABLE, configs }];
  }

  start(): void {
    void this.#writePlain();
    void this.#writeTransactions();
    this.#addReader();
  }

  act(): void {
    const { random } = this.context.sim;
    const running = (this.#transactors = this.#transactors.filter(({ alive }) => alive));
    const roll = random.below(100);
    if (running.length === 0 || (roll < 40 && running.length < TRANSACTORS_MAX)) void this.#writeTransactions();
    else if (roll >= 80) running[random.below(running.length)]!.crash(random.chance(60));
    else if (roll >= 65) this.#addReader();
  }

  pendingWork(): string[] {
    const writing = [...this.#writers].flatMap(({ alive, name }) => (alive ? [`${name} is still writing`] : []));
    if (writing.length > 0) return writing;
    const dirty = indexesOf(TABLE).flatMap((partition) => this.#logs(partition).flatMap(describeDuplicateKey));
    if (dirty.length > 0) return dirty;
    this.#lastReader ??= this.#addReader();
    return this.#readers.slice(-2).flatMap((reader) => reader.lag());
  }

  check(): void {
    const { violations } = this.context.state;
    for (const [partition, history] of this.#histories.entries()) {
      const logs = this.#logs(partition);
      const last = { name: this.#lastReader!.host.name, records: this.#lastReader!.seen[partition]! };
      const expected = tableOf(last.records);
      for (const { name, records } of [...logs, last]) {
        for (const { value } of records) this.#ledger.checkVisible(name, value);
        violations.push(...history.check(name, tableOf(records)));
        if (!isDeepStrictEqual(tableOf(records), expected)) violations.push(`${name} differs from ${last.name}`);
      }
      // A reader that ran under faults may have missed a tombstone by more than `delete.retention.ms`, but never a value.
      const early = this.#readers.at(-2)!;
      const table = tableOf(early.seen[partition]!);
      for (const [key, value] of expected) {
        if (table.get(key) !== value) violations.push(`${early.host.name} has missed "${value}" for key ${key}`);
      }
      for (const key of history.keys) {
        const isRemoved = history.latest(key)?.value === null && last.records.every((record) => record.key !== key);
        if (isRemoved) this.context.sim.recordFault('expired tombstone', key);
      }
    }
  }

  #logs(partition: number): readonly StoredLog[] {
    return storedLogs(this.context.machines, TABLE.name, partition);
  }

  async #writePlain(): Promise<void> {
    const host = this.context.host('table-writer');
    const producer = host.client().producer(PRODUCER_OPTIONS);
    this.#writers.add(host);
    await this.#writeUntilRecovery(host, () => this.#sendSome(producer, undefined).catch(() => {}));
  }

  async #writeTransactions(): Promise<void> {
    const { sim, state } = this.context;
    const host = this.context.host('table-transactor');
    const transactor = new Transactor(host, host.client(), `table-${sim.random.below(4)}`, this.#ledger, state);
    this.#transactors.push(host);
    this.#writers.add(host);
    await transactor.init();
    await this.#writeUntilRecovery(host, () =>
      transactor.run(async (transaction) => {
        do await this.#sendSome(transactor.producer, transaction);
        while (sim.random.chance(30));
        return true;
      }),
    );
  }

  async #writeUntilRecovery(host: SimHost, write: () => Promise<unknown>): Promise<void> {
    while (!this.context.state.isRecovering) {
      await write();
      await host.pause(host.sim.random.below(400));
    }
    this.#writers.delete(host);
  }

  async #sendSome(producer: Producer, transaction: Transaction | undefined): Promise<void> {
    const { random } = this.context.sim;
    await Promise.all(Array.from({ length: 1 + random.below(4) }, () => this.#send(producer, transaction)));
  }

  async #send(producer: Producer, transaction: Transaction | undefined): Promise<void> {
    const { sim, state } = this.context;
    const { random } = sim;
    const partition = random.below(TABLE.partitions);
    const key = random.chance(50) ? `hot${random.below(KEYS.hot)}` : `cold${random.below(KEYS.cold)}`;
    const payload = `v${this.#nextValue++}`;
    const value = random.chance(25) ? null : transaction ? this.#ledger.valueOf(transaction, payload) : payload;
    const write: TableWrite = { key, value, transaction, offset: undefined };
    this.#histories[partition]!.add(write);
    write.offset = (await producer.send({ topic: TABLE.name, partition, key, value })).offset;
    state.acknowledged += 1;
    sim.trace(`${key} = ${value} at ${partition}/${write.offset}`);
  }

  /** The two latest readers run. */
  #addReader(): CommittedReader {
    this.#readers.at(-2)?.host.crash(true);
    const reader = new CommittedReader(this.context, TABLE, this.#ledger);
    this.#readers.push(reader);
    return reader;
  }
}

/** Once writes have stopped, every replica must be compacted to one record for each key. */
function describeDuplicateKey({ name, records }: StoredLog): string[] {
  const keys = new Set(records.map(({ key }) => key));
  return keys.size === records.length ? [] : [`${name} is not compacted: ${records.length} records, ${keys.size} keys`];
}
