import { describe, expect, it } from '@jest/globals';
import type { Offset } from '@trunkline/kernel';
import { LogFixture, SimDisk, SimRandom } from '@trunkline/test-support';
import {
  append,
  batchesOf,
  committedRecords,
  keyed,
  marker,
  recordsIn,
  RESOURCES,
  type Seen,
} from '../../test/compaction-fixture.js';
import type { PartitionLog } from '../index.js';

const RUNS = Number(process.env['MODEL_RUNS'] ?? 1);
const DELETE_RETENTION_MS = 1000;
const CONFIG = {
  compacts: true,
  deletes: false,
  segmentBytesMax: 700,
  indexIntervalBytes: 150,
  deleteRetentionMs: DELETE_RETENTION_MS,
  producerIdExpirationMs: 3000,
};
/** Producer 0 has no id, 1 is idempotent, and the others are transactional. */
const PRODUCERS = 4;

interface Written extends Seen {
  outcome: 'committed' | 'aborted' | 'open';
  readonly producer: number;
}

/** A log on a simulated disk, and a list of everything that was written to it. */
class Model {
  readonly disk: SimDisk;
  readonly random: SimRandom;
  log!: PartitionLog;
  readonly #fixture: LogFixture;
  readonly #written: Written[] = [];
  readonly #producers = Array.from({ length: PRODUCERS }, () => ({ epoch: 0, sequence: 0 }));
  /** The producers that the log has forgotten at some time, and whose latest batches it may have removed. */
  readonly #expired = new Set<bigint>();
  #leaderEpoch = 0;

  constructor(seed: number, diskSeed = seed) {
    this.disk = new SimDisk({ seed: diskSeed, jitter: 3 });
    this.random = new SimRandom(seed);
    this.#fixture = new LogFixture(this.disk);
  }

  async open(clean = false): Promise<void> {
    await this.disk.makeDir('/data');
    await this.disk.syncDir('/');
    this.log = await this.#fixture.open(CONFIG, { disk: this.disk.process(), clean });
  }

  async write(batches: number): Promise<void> {
    for (let count = 0; count < batches; count++) {
      const producer = this.random.below(PRODUCERS);
      if (this.random.below(15) === 0) this.#leaderEpoch += 1;
      if (this.#isOpen(producer) && this.random.below(2) === 0) this.#end(producer);
      else this.#append(producer);
      this.#fixture.clock.advance(5);
    }
    await this.log.checkpoint();
  }

  async endTransactions(): Promise<void> {
    for (let producer = 0; producer < PRODUCERS; producer++) if (this.#isOpen(producer)) this.#end(producer);
    await this.log.flush();
  }

  /** Lets time pass, so that tombstones, markers and eventually producers expire. */
  async pass(ms: number): Promise<void> {
    this.#fixture.clock.advance(ms);
    const before = this.log.activeProducers();
    await this.log.applyRetention(this.#fixture.clock.nowMs());
    for (const { producerId } of before) if (!this.log.transactions.producer(producerId)) this.#expired.add(producerId);
  }

  async clean(keyMapBytes = RESOURCES.keyMapBytes): Promise<void> {
    await this.log.compaction.inspect();
    await this.log.compaction.clean({ ...RESOURCES, keyMapBytes });
  }

  /** Checks what must hold at every moment. */
  async check(log = this.log): Promise<void> {
    const seen = await committedRecords(log, 300);
    const stable = this.#stable();
    const byOffset = new Map(stable.map(({ offset, text, timestampMs }) => [offset, `${text} ${timestampMs}`]));
    expect(seen.filter(({ offset, text, timestampMs }) => byOffset.get(offset) !== `${text} ${timestampMs}`)).toEqual(
      [],
    );
    expect(tableOf(seen)).toEqual(tableOf(stable));
    const firstOpen = this.#written.find(({ outcome }) => outcome === 'open')?.offset;
    expect(log.transactions.firstUnstableOffset(log.endOffset)).toBe(firstOpen);
  }

  async checkTimes(): Promise<void> {
    const { log } = this;
    const all = (await batchesOf(log)).flatMap(recordsIn).filter(({ offset }) => offset >= log.startOffset);
    for (let count = 0; count < 5; count++) {
      const { timestampMs } = this.#written[this.random.below(this.#written.length)]!;
      const found = await log.offsetForTime(timestampMs, log.endOffset);
      expect(found?.offset).toBe(all.find((record) => record.timestampMs >= timestampMs)?.offset);
    }
    const largest = Math.max(...all.map(({ timestampMs }) => timestampMs));
    expect((await log.offsetForMaxTimestamp())?.offset).toBe(all.find((each) => each.timestampMs === largest)?.offset);
  }

  /** A new replica must get the same records, leader epochs and producer sequences. */
  async checkCopy(): Promise<void> {
    const { log } = this;
    const copy = await new LogFixture().open({ ...CONFIG, compacts: false });
    copy.appendAsFollower(await batchesOf(log, log.startOffset, 200));
    await copy.flush();
    await this.check(copy);
    for (let at = 0 as Offset; at < log.endOffset; at++) {
      if (copy.epochForOffset(at) !== log.epochForOffset(at)) throw new Error(`the epochs differ at offset ${at}`);
    }
    for (const { producerId, producerEpoch, lastSequence } of log.activeProducers()) {
      if (this.#expired.has(producerId)) continue;
      const copied = copy.activeProducers().find((each) => each.producerId === producerId);
      expect(copied).toMatchObject({ producerEpoch, lastSequence });
    }
  }

  #stable(): Written[] {
    const firstOpen = this.#written.find(({ outcome }) => outcome === 'open')?.offset ?? Infinity;
    return this.#written.filter(({ offset, outcome }) => outcome === 'committed' && offset < firstOpen);
  }

  #isOpen(producer: number): boolean {
    return this.#written.some((record) => record.producer === producer && record.outcome === 'open');
  }

  #append(producer: number): void {
    const { random } = this;
    const state = this.#producers[producer]!;
    const texts = Array.from({ length: 1 + random.below(3) }, (_, index) => {
      const value = `v${this.log.endOffset + index}`;
      return random.below(30) === 0 ? `=${value}` : `k${random.below(8)}=${random.below(4) === 0 ? '' : value}`;
    });
    const stamp = { producerId: BigInt(producer), producerEpoch: state.epoch, baseSequence: state.sequence };
    const options = producer === 0 ? {} : { ...stamp, isTransactional: producer > 1 };
    const batch = keyed(texts, this.#fixture.clock.nowMs() - random.below(20), options);
    append(this.log, batch, this.#leaderEpoch);
    state.sequence += texts.length;
    for (const record of recordsIn(batch)) {
      this.#written.push({ ...record, producer, outcome: producer > 1 ? 'open' : 'committed' });
    }
  }

  #end(producer: number): void {
    const state = this.#producers[producer]!;
    const isAborted = this.random.below(2) === 0;
    if (this.random.below(2) === 0) Object.assign(state, { epoch: state.epoch + 1, sequence: 0 });
    const end = marker(isAborted ? 'ABORT' : 'COMMIT', BigInt(producer), state.epoch, this.#fixture.clock.nowMs());
    append(this.log, end, this.#leaderEpoch);
    for (const record of this.#written) {
      if (record.producer === producer && record.outcome === 'open')
        record.outcome = isAborted ? 'aborted' : 'committed';
    }
  }
}

/** The latest value of each key that is not deleted, and every record without a key. */
function tableOf(records: readonly Seen[]): string[] {
  const table = new Map(records.map(({ offset, text }) => [text.split('=')[0] || offset, text]));
  return [...table.values()].filter((text) => !text.endsWith('=')).toSorted();
}

const seeds = (count: number): number[] => Array.from({ length: count * RUNS }, (_, index) => index + 1);

describe('a compacted log compared with a list of its writes', () => {
  it.each(seeds(6))('keeps the latest value of every key through cleanings and restarts (seed %d)', async (seed) => {
    const model = new Model(seed);
    const { random, disk } = model;
    await model.open();
    for (let round = 0; round < 8; round++) {
      await model.write(5 + random.below(20));
      await model.log.flush();
      await model.pass(random.below(2 * DELETE_RETENTION_MS));
      await Promise.all([model.clean(random.below(2) === 0 ? 100 : undefined), model.check(), model.check()]);
      const restart = random.below(4);
      if (restart === 0) await model.log.close();
      if (restart < 2) disk.crash();
      if (restart < 2) await model.open(restart === 0);
      await model.check();
      await model.checkTimes();
    }
    await model.endTransactions();
    await model.clean();
    await model.checkCopy();

    const cleaned = (await committedRecords(model.log)).filter(
      ({ offset }) => offset < model.log.compaction.cleanOffset,
    );
    const keys = cleaned.map(({ text }) => text.split('=')[0]).filter((key) => key !== '');
    expect(keys).toEqual([...new Set(keys)]);
    expect(model.log.compaction.cleanOffset).toBeGreaterThan(model.log.endOffset / 2);
  });

  it.each(seeds(1))(
    'survives a power failure before every disk operation of a cleaning (seed %d)',
    async (seed) => {
      let operations = 0;
      for (let isFinished = false; !isFinished; operations++) {
        const model = new Model(seed, 1000 * seed + operations);
        const { disk } = model;
        await model.open();
        await model.write(18);
        await model.clean();
        await model.write(18);
        await model.endTransactions();
        await model.pass(DELETE_RETENTION_MS);

        disk.powerFailsAt = disk.acts + operations;
        await model.clean().catch(() => {});
        isFinished = disk.acts <= disk.powerFailsAt;
        if (operations % 2 === 1) {
          // Only the process dies, and the power fails while the next one recovers.
          disk.kill();
          disk.powerFailsAt = disk.acts + disk.random.below(20);
          await model.open().catch(() => {});
        }
        disk.crash();
        await model.open();
        await model.check();
        expect(disk.names(model.log.dir).filter((name) => /^\d+\..*\.tmp$/.test(name))).toEqual([]);
        await model.clean();
        await model.check();
      }
      expect(operations).toBeGreaterThan(20);
    },
    60_000,
  );
});
