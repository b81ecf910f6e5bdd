// A restart after SIGKILL with 10,000 partitions that all hold records, against the released commit.
// TRUNKLINE_RELEASE_DIR names a checkout of that commit after `npm ci && npm run build`.
import { FIRST_RELEASE } from '../../upgrade/release.mjs';
import { CrashingBroker } from '../lib/crashing-broker.mjs';
import { batchOf, createTopic, request } from '../lib/kafka-wire.mjs';
import { cpuUs, median, nowMs } from '../lib/measure.mjs';
import { Produce } from '@trunkline/protocol';

const PROGRAM = 'apps/broker/bin/trunkline-broker.js';
const TOPICS = Array.from({ length: 100 }, (_, index) => `topic-${index}`);
const PARTITIONS = Array.from({ length: 100 }, (_, index) => index);
const RECORDS_PER_BATCH = 10;

/** One version of the broker with its data directory. */
class Subject {
  results = [];
  /** The end offset that each partition must have, by name. */
  #ends = new Map();

  constructor(program) {
    this.broker = new CrashingBroker(program);
  }

  async fill() {
    await this.broker.start();
    for (const topic of TOPICS) await createTopic(this.broker.port, topic, { partitions: PARTITIONS.length });
    for (const topic of TOPICS) await this.#produce(topic, PARTITIONS);
    await this.broker.kill();
  }

  /** Ends with a write to every partition and a SIGKILL, so that each run has every log to recover. */
  async measure() {
    const { broker } = this;
    const startedMs = nowMs();
    await broker.start();
    await this.#produce(TOPICS.at(-1), PARTITIONS.slice(-1));
    const [firstMs, firstCpuMs] = [nowMs() - startedMs, cpuUs(broker.pid) / 1e3];
    for (const topic of TOPICS) await this.#produce(topic, PARTITIONS);
    this.results.push({ firstMs, firstCpuMs, allMs: nowMs() - startedMs });
    await broker.kill();
  }

  /** Appends a batch to each partition, and throws unless it follows the last acknowledged one. */
  async #produce(name, partitions) {
    const records = batchOf(RECORDS_PER_BATCH, 100);
    const topicData = [{ name, partitionData: partitions.map((index) => ({ index, records })) }];
    const body = { transactionalId: null, acks: -1, timeoutMs: 120_000, topicData };
    const { responses } = await request(this.broker.port, Produce, 9, body);
    for (const { index, errorCode, baseOffset } of responses[0].partitionResponses) {
      const partition = `${name}-${index}`;
      const end = this.#ends.get(partition) ?? 0;
      if (errorCode !== 0) throw new Error(`Produce to ${partition}: error ${errorCode}`);
      if (Number(baseOffset) !== end) throw new Error(`${partition} continues at offset ${baseOffset}, not ${end}`);
      this.#ends.set(partition, end + RECORDS_PER_BATCH);
    }
  }
}

export async function manyPartitionsSuite(report, runs) {
  const released = process.env.TRUNKLINE_RELEASE_DIR;
  if (released === undefined) return console.log('left out: TRUNKLINE_RELEASE_DIR is not set');
  const subjects = [PROGRAM, `${released}/${PROGRAM}`].map((program) => new Subject(program));
  try {
    for (const subject of subjects) await subject.fill();
    for (let run = 0; run < runs; run++) {
      for (const subject of run % 2 === 0 ? subjects : subjects.toReversed()) await subject.measure();
    }
  } finally {
    for (const { broker } of subjects) await broker.remove();
  }
  for (const [name, key, goal] of [
    [
      '10,000 partitions, restart after SIGKILL: time to the first acknowledgement',
      'firstMs',
      { atMost: 0.4, aim: 0.15 },
    ],
    [
      '10,000 partitions, restart after SIGKILL: CPU to the first acknowledgement',
      'firstCpuMs',
      { atMost: 0.4, aim: 0.15 },
    ],
    ['10,000 partitions, restart after SIGKILL: time until every partition has acknowledged', 'allMs', undefined],
  ]) {
    const [ours, yardstick] = subjects.map(({ results }) => median(results.map((result) => result[key])));
    report.add({ name, unit: 'ms', ours, yardstickName: FIRST_RELEASE, yardstick, goal });
  }
}
