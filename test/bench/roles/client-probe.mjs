// Runs one workload on one client library: produce, consume, deliver to itself, or call another process. `client` is
// the name of a file in clients/.
import { randomUUID } from 'node:crypto';
import { args, nowMs, timeOperations, sendToParent } from '../lib/measure.mjs';

const { client, port, workload, topic, reply, count, warm = 0, inFlight = 1, size = 100 } = args();
const startedMs = nowMs();
const { open } = await import(`../clients/${client}.mjs`);
const kafka = await open({ port, group: `bench-${client}-${randomUUID()}` });
const value = Buffer.alloc(size, 65);

async function measure(operation, each = count) {
  await timeOperations(warm, inFlight, operation);
  const cpu = process.cpuUsage();
  const result = await timeOperations(each, inFlight, operation);
  const { user, system } = process.cpuUsage(cpu);
  return { ...result, cpuUs: (user + system) / each };
}

/** Replies arrive in request order, because each direction has one partition. */
async function createCaller(requestTopic, replyTopic) {
  const waiting = [];
  let isWarm = false;
  await kafka.consume(replyTopic, { from: 'latest' }, () => {
    isWarm = true;
    waiting.shift()?.();
  });
  while (!isWarm) {
    // A group that starts at the latest offset can miss records written while it joins.
    await kafka.send(requestTopic, value);
    await new Promise((resolve) => setTimeout(resolve, 200));
  }
  await new Promise((resolve) => setTimeout(resolve, 1_000));
  waiting.length = 0;
  return () =>
    new Promise((resolve, reject) => {
      waiting.push(resolve);
      kafka.send(requestTopic, value).catch(reject);
    });
}

const workloads = {
  /** The time until the first record is acknowledged. */
  async start() {
    await kafka.send(topic, value);
    return { ms: nowMs() - startedMs };
  },
  send: () => measure(() => kafka.send(topic, value)),
  async batches() {
    const values = Array.from({ length: 100 }, () => value);
    const { perSecond, cpuUs } = await measure(() => kafka.sendAll(topic, values));
    return { mbPerSecond: (perSecond * 100 * size) / 1e6, cpuUs: cpuUs / 100 };
  },
  consume: () =>
    new Promise((resolve) => {
      let read = 0;
      let firstMs = 0;
      let cpu;
      void kafka.consume(topic, { from: 'earliest' }, () => {
        if (read++ === 0) {
          firstMs = nowMs();
          cpu = process.cpuUsage();
        }
        if (read !== count) return;
        const { user, system } = process.cpuUsage(cpu);
        resolve({ perSecond: (count / (nowMs() - firstMs)) * 1e3, cpuUs: (user + system) / count });
      });
    }),
  deliver: async () => measure(await createCaller(topic, topic)),
  call: async () => measure(await createCaller(topic, reply)),
  /** Replies on `reply` to each record of `topic`, until the process is killed. */
  async respond() {
    await kafka.consume(topic, { from: 'latest' }, () => void kafka.send(reply, value).catch(() => {}));
    return 'up';
  },
  /** The memory of an idle producer that has sent one record, plus an idle consumer. */
  async idle() {
    await kafka.send(topic, value);
    await kafka.consume(topic, { from: 'latest' }, () => {});
    await new Promise((resolve) => setTimeout(resolve, 3_000));
    globalThis.gc?.();
    return { residentMb: process.memoryUsage().rss / 2 ** 20 };
  },
};
sendToParent(await workloads[workload]());
