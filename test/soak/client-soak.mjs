// `npm run soak -- --minutes 10 --broker trunkline|kafka [--seed N] [--port N]` runs producers, a standalone consumer
// and a consumer group while the broker is killed at times chosen by the seed. It reports lost, duplicated and
// reordered records and the client's memory use. Exits with 1 if a check fails.
import { KafkaClient } from '@trunkline/kafka-client';
import { silentLogger } from '@trunkline/kernel';
import { NodeNetwork, compression, crc32c, nodeClock, nodeRandom, nodeScramHashes } from '@trunkline/platform';
import { broker, minutes, random, run, title, unhandled } from './harness.mjs';
import { Ledger, Reader } from './ledger.mjs';
import { OK, outcomeOf, sleep, read, waitFor, write } from './load.mjs';
import { MemorySampler } from './memory.ts';

const TOPIC = 'soak';
const GROUP = 'soak-group';
const PARTITIONS = 6;
const PRODUCERS = 2;
const RECOVERY_TIMEOUT_MS = 60_000;
const FINISH_TIMEOUT_MS = 60_000;

await run(soak);

function newClient() {
  const ports = { network: new NodeNetwork(), clock: nodeClock, random: nodeRandom, crc32c, compression };
  const settings = { bootstrap: broker.bootstrap };
  return new KafkaClient(settings, { ...ports, hashes: nodeScramHashes, logger: silentLogger });
}

async function soak() {
  const clients = [newClient(), newClient(), newClient()];
  const [producerClient, standaloneClient, groupClient] = clients;
  const admin = producerClient.admin();
  (await admin.topics.create([{ name: TOPIC, partitions: PARTITIONS, replicationFactor: 1 }])).check();
  const memory = new MemorySampler();
  const [ledger, log, group] = [new Ledger(), new Reader(), new Reader()];
  const [writes, reads] = [new AbortController(), new AbortController()];

  const standalone = standaloneClient.consumer({ reset: 'earliest' });
  await standalone.assign(
    Array.from({ length: PARTITIONS }, (_, partition) => ({ topic: TOPIC, partition, offset: 0 })),
  );
  const joinGroup = async () => {
    const consumer = groupClient.consumer({ reset: 'earliest', autoCommitIntervalMs: 500 });
    await consumer.subscribe({ groupId: GROUP, topics: [TOPIC] });
    return consumer;
  };
  const permanentMember = await joinGroup();
  const readers = [
    read({ consumer: standalone, reader: log, stop: reads.signal }),
    read({ consumer: permanentMember, reader: group, stop: reads.signal }),
    rejoinRepeatedly(joinGroup, group, reads.signal),
  ];
  const producers = Array.from({ length: PRODUCERS }, (_, name) => {
    const producer = producerClient.producer({ deliveryTimeoutMs: 300_000 });
    return write({ producer, name, topic: TOPIC, partitions: PARTITIONS, ledger, stop: writes.signal });
  });
  // Stop at the first failure, because later errors would only be its consequences.
  const [readersEnded, producersEnded] = [Promise.all(readers), Promise.all(producers)];
  for (const all of [readersEnded, producersEnded]) all.catch(() => writes.abort());

  const { kills, slowestMs, failure } = await killRepeatedly(ledger, writes.signal);
  writes.abort();
  const producersOutcome = await outcomeOf(producersEnded, 2 * FINISH_TIMEOUT_MS);
  const stored = await endOfLog(admin);
  // Read to the end of the log, because the last record could be a duplicate.
  const logIsComplete = await waitFor(FINISH_TIMEOUT_MS, () => ledger.missing(log) === 0 && log.read >= stored);
  const groupIsComplete = await waitFor(FINISH_TIMEOUT_MS, () => ledger.missing(group) === 0);
  const isCommitted = await waitFor(FINISH_TIMEOUT_MS, async () => (await committed(admin)) === stored);
  reads.abort();
  const readersOutcome = await outcomeOf(readersEnded, FINISH_TIMEOUT_MS);
  const closingAtMs = performance.now();
  const closeOutcome = await outcomeOf(Promise.all(clients.map((client) => client.close())), FINISH_TIMEOUT_MS);
  const closeMs = performance.now() - closingAtMs;

  console.log(`soak      ${title}`);
  console.log(`records   ${ledger.total} sent, ${ledger.acknowledged} acknowledged, ${stored} in the log`);
  console.log(`read      ${log.read} by the standalone consumer, ${group.read} by the group`);
  console.log(`kills     ${kills}, writes resumed at most ${slowestMs.toFixed(0)} ms after a restart`);
  console.log(`repeated  ${log.redelivered} in the log, ${group.redelivered} by the group (after rebalances)`);
  console.log(`memory    ${memory.text()}`);
  const { rejectedCount, rejected } = ledger;
  return [
    [`the producers stop: ${producersOutcome}`, producersOutcome === OK],
    [
      `every record is acknowledged (${rejectedCount} rejected) ${rejected.join('; ')}`,
      ledger.acknowledged === ledger.total,
    ],
    [`nothing is lost (${log.lost + ledger.missing(log)})`, logIsComplete && log.lost === 0],
    [`nothing is duplicated or out of order (${log.redelivered})`, log.redelivered === 0 && log.read === stored],
    [`the log has as many records as were sent (${stored - ledger.total})`, stored === ledger.total],
    [`acknowledgements arrive in offset order (${ledger.outOfOrder})`, ledger.outOfOrder === 0],
    [`the group misses nothing (${group.lost + ledger.missing(group)})`, groupIsComplete && group.lost === 0],
    ['the group commits the end offsets', isCommitted],
    [`the consumers stop: ${readersOutcome}`, readersOutcome === OK],
    [`the broker was killed, and writes resumed each time ${failure ?? ''}`, kills > 0 && failure === undefined],
    [`memory is bounded`, memory.isBounded()],
    [`the clients close promptly: ${closeOutcome} (${closeMs.toFixed(0)} ms)`, closeOutcome === OK && closeMs < 10_000],
    [`no unhandled rejections ${unhandled.join('; ')}`, unhandled.length === 0],
  ];
}

/** Kills the broker every 5 to 20 s, and restarts it 0 to 3 s later. */
async function killRepeatedly(ledger, signal) {
  const endMs = performance.now() + minutes * 60_000;
  let kills = 0;
  let slowestMs = 0;
  while (!signal.aborted) {
    const waitMs = 5_000 + random() * 15_000;
    if (performance.now() + waitMs > endMs) break;
    await sleep(waitMs);
    await broker.kill();
    kills += 1;
    await sleep(random() * 3_000);
    const restart = await outcomeOf(broker.start(), RECOVERY_TIMEOUT_MS);
    if (restart !== OK) return { kills, slowestMs, failure: `the broker did not restart: ${restart}` };
    const backAtMs = performance.now();
    const before = ledger.acknowledged;
    const hasResumed = await waitFor(RECOVERY_TIMEOUT_MS, () => ledger.acknowledged > before);
    slowestMs = Math.max(slowestMs, performance.now() - backAtMs);
    if (!hasResumed) return { kills, slowestMs, failure: `no write within ${RECOVERY_TIMEOUT_MS} ms` };
    if (kills % 5 === 0) console.log(`          ${kills} kills, ${ledger.acknowledged} acknowledged`);
  }
  if (!signal.aborted) await sleep(Math.max(0, endMs - performance.now()));
  return { kills, slowestMs };
}

/** A member that leaves and rejoins the group every 10 to 30 s. */
async function rejoinRepeatedly(joinGroup, reader, stop) {
  while (!stop.aborted) {
    const leave = AbortSignal.any([stop, AbortSignal.timeout(Math.round(10_000 + random() * 20_000))]);
    await read({ consumer: await joinGroup(), reader, stop: leave });
  }
}

/** The number of records in the topic. End offsets give it, since there are no deletions or transactions. */
async function endOfLog(admin) {
  const queries = Array.from({ length: PARTITIONS }, (_, partition) => ({ topic: TOPIC, partition, at: 'latest' }));
  return sum(await admin.offsets.list(queries));
}

/** The sum of the group's committed offsets. */
async function committed(admin) {
  return sum((await admin.groups.listOffsets([{ groupId: GROUP }])).value(GROUP));
}

function sum(offsets) {
  let total = 0;
  for (const [, outcome] of offsets) total += outcome.ok ? (outcome.value?.offset ?? 0) : 0;
  return total;
}
