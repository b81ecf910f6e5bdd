import { randomBytes } from 'node:crypto';
import { bytes, call } from '@trunkline/bus';
import type { Admin } from '@trunkline/kafka-client';
import { listOffsets } from '../core/lag.js';
import type { Session } from '../core/session.js';
import { topicPartitionsOf, readRecords } from '../records/read.js';
import { type BenchResult, type Throughput, benchTable, percentile, throughput } from './result.js';

export interface BenchOptions {
  readonly messages: number;
  readonly size: number;
  readonly requests: number;
}

/** Maximum number of unacknowledged sends. Further sends would only wait in the producer's buffer. */
const MAX_IN_FLIGHT = 5_000;

export async function bench(session: Session, { messages, size, requests }: BenchOptions): Promise<void> {
  const admin = await session.admin();
  const prefix = `trunkline-bench.${randomBytes(4).toString('hex')}`;
  session.shutdown.addCleanup(() => deleteBenchResources(admin, prefix)); // Runs after the bus has left its group.
  const topic = `${prefix}.log`;
  (await admin.topics.create([{ name: topic }])).check();
  const produce = await measureProduce(session, topic, messages, size);
  const consume = await measureConsume(session, admin, topic, size);
  const result: BenchResult = {
    produce,
    consume,
    request: await measureRequests(session, `${prefix}.echo`, requests, size),
  };
  session.print.result(result, () => benchTable(result));
}

async function measureProduce(session: Session, topic: string, messages: number, size: number): Promise<Throughput> {
  const producer = (await session.client()).producer({ deliveryTimeoutMs: session.timeoutMs });
  const value = randomBytes(size);
  const startMs = performance.now();
  for (let sent = 0; sent < messages && !session.signal.aborted; sent += MAX_IN_FLIGHT) {
    const count = Math.min(MAX_IN_FLIGHT, messages - sent);
    await Promise.all(Array.from({ length: count }, () => producer.send({ topic, value })));
  }
  return throughput(messages, size, performance.now() - startMs);
}

async function measureConsume(session: Session, admin: Admin, topic: string, size: number): Promise<Throughput> {
  const topicPartitions = await topicPartitionsOf(admin, topic);
  const [startOffsets, ends] = await Promise.all([
    listOffsets(admin, topicPartitions, 'earliest'),
    listOffsets(admin, topicPartitions),
  ]);
  const { signal, timeoutMs: idleTimeoutMs } = session;
  const startMs = performance.now();
  let count = 0;
  for await (const _record of readRecords(await session.client(), topicPartitions, {
    startOffsets,
    ends,
    idleTimeoutMs,
    signal,
  }))
    count += 1;
  return throughput(count, size, performance.now() - startMs);
}

/** Measures the round-trip time of sequential requests through the broker to a responder in this process. */
async function measureRequests(
  session: Session,
  name: string,
  count: number,
  size: number,
): Promise<BenchResult['request']> {
  const bus = await session.bus();
  const echo = call(name, { request: bytes(), reply: bytes() });
  bus.respond(echo, (payload) => payload);
  const payload = randomBytes(size);
  const requestOptions = { timeoutMs: session.timeoutMs, signal: session.signal };
  await bus.request(echo, payload, requestOptions); // Waits until the responder has joined its group.
  const latenciesMs: number[] = [];
  for (let sent = 0; sent < count; sent++) {
    const startMs = performance.now();
    await bus.request(echo, payload, requestOptions);
    latenciesMs.push(performance.now() - startMs);
  }
  return { count, p50Ms: percentile(latenciesMs, 0.5), p99Ms: percentile(latenciesMs, 0.99) };
}

async function deleteBenchResources(admin: Admin, prefix: string): Promise<void> {
  const topics = (await admin.topics.list()).map(({ name }) => name).filter((name) => name.startsWith(prefix));
  await admin.topics.delete(topics);
  const groups = (await admin.groups.list()).map(({ groupId }) => groupId).filter((id) => id.startsWith(prefix));
  if (groups.length > 0) await admin.groups.delete(groups);
}
