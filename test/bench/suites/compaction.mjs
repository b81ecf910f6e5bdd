// The time and memory to compact one partition of 1 GB with 1 million keys, beside Apache Kafka. Both brokers get the
// same batches and use their default cleaner settings. COMPACTION_MB sets another size, with 1,000 keys per MB.
import { rmSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { crc32c } from '@trunkline/platform';
import { Fetch, IncrementalAlterConfigs, Produce } from '@trunkline/kafka-protocol';
import { BatchBuilder, batchesIn } from '@trunkline/kafka-records';
import { createTopic, request } from '../lib/kafka-wire.mjs';
import { median, nowMs, residentMb } from '../lib/measure.mjs';
import { hasApacheKafka, startApacheKafka, startBroker, tempDirectory } from '../lib/servers.mjs';

const SIZE_MB = Number(process.env.COMPACTION_MB ?? 1000);
const KEYS = 1000 * SIZE_MB;
const VALUE = new Uint8Array(100).fill(65);
const BATCH_BYTES = 64 * 1024;
const SEGMENT_MS = 20 * 60_000;
const TOPIC = 'compacted';
const [TOPIC_RESOURCE, BROKER_RESOURCE] = [2, 4];
const TIMEOUT_MS = 600_000;

export async function compactionSuite(report, runs) {
  if (!Number.isInteger(SIZE_MB) || SIZE_MB < 1) throw new Error('COMPACTION_MB must be a positive integer');
  const [ours, theirs] = [[], []];
  for (let count = 0; count < runs; count++) {
    ours.push(await measureOurs());
    if (hasApacheKafka()) theirs.push(await measureKafka());
  }
  if (theirs.length > 0 && theirs[0].records !== ours[0].records) {
    throw new Error(`${ours[0].records} records remain, but ${theirs[0].records} on Apache Kafka`);
  }
  const of = (results, field) => (results.length === 0 ? undefined : median(results.map((result) => result[field])));
  const yardstickName = 'Apache Kafka';
  const name = `compact ${SIZE_MB} MB with ${KEYS.toLocaleString('en')} keys`;
  report.add({
    name,
    unit: 'ms',
    ours: of(ours, 'ms'),
    yardstickName,
    yardstick: of(theirs, 'ms'),
    goal: { atMost: 2, aim: 1 },
  });
  report.add({
    name: 'extra memory while compacting',
    unit: 'MB',
    ours: of(ours, 'extraMb'),
    yardstickName: 'limit',
    yardstick: 150,
    goal: { atMost: 1 },
  });
  report.add({
    name: 'slowest fetch while compacting',
    unit: 'ms',
    ours: of(ours, 'slowestMs'),
    yardstickName,
    yardstick: of(theirs, 'slowestMs'),
  });
}

/** The broker restarts before it compacts, so that memory left over from the writes neither counts nor hides growth. */
async function measureOurs() {
  const dir = tempDirectory('compaction');
  const start = () => startBroker('os', { 'log.dirs': dir });
  try {
    const superseded = await using(await start(), prepare);
    return await using(await start(), (server) => measure(server, superseded));
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
}

async function measureKafka() {
  return using(await startApacheKafka(), async (server) => measure(server, await prepare(server)));
}

async function using(server, work) {
  try {
    return await work(server);
  } finally {
    await server.stop();
  }
}

async function prepare({ port }) {
  await alter(port, BROKER_RESOURCE, '', 'log.cleaner.backoff.ms', '50');
  await createTopic(port, TOPIC, { configs: { 'segment.ms': String(SEGMENT_MS) } });
  return fill(port);
}

async function measure({ port, pid }, superseded) {
  await fetchBatches(port, superseded, 1);
  const startedMb = residentMb(pid);
  await alter(port, TOPIC_RESOURCE, TOPIC, 'cleanup.policy', 'compact');
  const startMs = nowMs();
  let [peakMb, slowestMs] = [0, 0];
  // Both cleaners replace segments oldest first, so they have finished when the last superseded record is gone.
  for (let isPresent = true; isPresent; await delay(20)) {
    if (nowMs() - startMs > TIMEOUT_MS) throw new Error(`${TOPIC} was not compacted within ${TIMEOUT_MS} ms`);
    const sentMs = nowMs();
    const [batch] = await fetchBatches(port, superseded, 1);
    isPresent = batch === undefined || (batch.baseOffset === superseded && batch.recordCount > 0);
    slowestMs = Math.max(slowestMs, nowMs() - sentMs);
    peakMb = Math.max(peakMb, residentMb(pid));
  }
  return { ms: nowMs() - startMs, extraMb: peakMb - startedMb, slowestMs, records: await countRecords(port) };
}

/** Writes every key once, then updates random keys. Returns the offset of the last record that compaction removes. */
async function fill(port) {
  const timestampMs = Date.now();
  const key = Buffer.alloc(16);
  let [count, state] = [0, 1];
  for (let bytes = 0; bytes < SIZE_MB * 1e6;) {
    const builder = new BatchBuilder({ crc32c });
    for (; builder.sizeBytes < BATCH_BYTES; count++) {
      state = (state * 48271) % 2147483647;
      key.write(`key-${String(count < KEYS ? count : state % KEYS).padStart(12, '0')}`, 'latin1');
      builder.append(key, VALUE, [], timestampMs);
    }
    bytes += builder.sizeBytes;
    await produce(port, builder.build());
  }
  const single = (text, atMs) =>
    new BatchBuilder({ crc32c }).add({ key: Buffer.from(text), value: VALUE, timestampMs: atMs }).build();
  await produce(port, single('last', timestampMs));
  await produce(port, single('last', timestampMs));
  await produce(port, single('rolls the segment', timestampMs + 2 * SEGMENT_MS));
  return count;
}

async function produce(port, records) {
  const topicData = [{ name: TOPIC, partitionData: [{ index: 0, records }] }];
  for (let attempt = 0; ; attempt++) {
    const { responses } = await request(port, Produce, 9, {
      transactionalId: null,
      acks: 1,
      timeoutMs: 30_000,
      topicData,
    });
    const { errorCode } = responses[0].partitionResponses[0];
    if (errorCode === 0) return;
    if (attempt === 100) throw new Error(`Produce: error ${errorCode}`);
    await delay(50); // A new topic has no leader at first.
  }
}

/** Returns no batches for an error, which Apache Kafka may report while it replaces a segment. */
async function fetchBatches(port, offset, partitionMaxBytes) {
  const topics = [{ topic: TOPIC, partitions: [{ partition: 0, fetchOffset: BigInt(offset), partitionMaxBytes }] }];
  const { responses } = await request(port, Fetch, 12, { maxWaitMs: 0, minBytes: 0, maxBytes: 50 << 20, topics });
  return [...batchesIn(responses[0].partitions[0].records ?? new Uint8Array(0))];
}

async function countRecords(port) {
  for (let [offset, records] = [0, 0]; ;) {
    const batches = await fetchBatches(port, offset, 4 << 20);
    if (batches.length === 0) return records;
    for (const { recordCount } of batches) records += recordCount;
    offset = batches.at(-1).nextOffset;
  }
}

async function alter(port, resourceType, resourceName, name, value) {
  const resources = [{ resourceType, resourceName, configs: [{ name, configOperation: 0, value }] }];
  const { responses } = await request(port, IncrementalAlterConfigs, 1, { resources, validateOnly: false });
  if (responses[0].errorCode !== 0) throw new Error(`${name}=${value}: ${responses[0].errorMessage}`);
}
