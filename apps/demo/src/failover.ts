import { setTimeout as sleep } from 'node:timers/promises';
import { KafkaClient } from '@trunkline/engine-kafka';
import { silentLogger } from '@trunkline/kernel';
import { NodeNetwork, crc32c, nodeClock, nodeRandom } from '@trunkline/platform';
import type { Cluster } from './cluster.js';
import { type DemoConfig, brokerAddresses } from './config.js';
import type { Inbox } from './inbox.js';
import type { Log, Step } from './tour.js';

const QUEUE = 'email.send';
const READERS = 500;
/** The time limit of each wait. */
const TIMEOUT_MS = 60_000;

type Admin = ReturnType<KafkaClient['admin']>;

/** The tour's last step on a cluster: it kills a broker during a newsletter, and reports what it measured. */
export function failoverStep(cluster: Cluster): Step {
  const run = async (config: DemoConfig, log: Log, inbox: Inbox): Promise<void> => {
    const ports = { network: new NodeNetwork(), clock: nodeClock, random: nodeRandom, crc32c, logger: silentLogger };
    const client = new KafkaClient({ bootstrap: brokerAddresses(config) }, ports);
    await killLeader(cluster, client.admin(), config, log, inbox).finally(() => client.close());
  };
  return { name: 'the failover', run, channels: [QUEUE] };
}

async function killLeader(cluster: Cluster, admin: Admin, config: DemoConfig, log: Log, inbox: Inbox): Promise<void> {
  const id = `tour-${Date.now().toString(36)}`;
  const received: string[] = [];
  const stopListening = inbox.onMail(({ subject, to }) => subject.includes(id) && received.push(to));
  const url = `http://${config.host}:${config.emailPort}/newsletters`;
  const leader = async (): Promise<number | undefined> =>
    (await admin.topics.describe([QUEUE])).value(QUEUE).partitions[0]?.leader;
  let killed: number | undefined;
  try {
    await queueNewsletter(url, id);
    await until('the first e-mails', () => received.length >= READERS / 10);
    killed = await until(`a leader of ${QUEUE}-0`, leader);
    const [killedMs, sentBefore] = [performance.now(), received.length];
    cluster.kill(killed);
    await until(`a new leader of ${QUEUE}-0`, async () => ((await leader()) ?? killed) !== killed);
    const failoverMs = Math.round(performance.now() - killedMs);
    await until('the end of the newsletter', () => isFinished(`${url}/${id}`), 250);
    const readers = new Set(received).size;
    log(
      `newsletter -> SIGKILL to broker ${killed} after ${sentBefore} e-mails -> new leader of ${QUEUE}-0 in ${failoverMs} ms -> ` +
        `inbox: ${readers} of ${READERS} e-mails, duplicates: ${received.length - readers}`,
    );
  } finally {
    stopListening();
    if (killed !== undefined) await restartAndSync(cluster, admin, killed, log);
  }
}

async function queueNewsletter(url: string, id: string): Promise<void> {
  // Each tour uses new addresses. An address's e-mails are sent in order, so one that a killed demo was sending would
  // block the next until its lease expires.
  const recipients = Array.from({ length: READERS }, (_, index) => `reader-${index + 1}.${id}@example.com`);
  const response = await fetch(url, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ id, subject: `Newsletter ${id}`, text: 'A broker is killed meanwhile.', recipients }),
    signal: AbortSignal.timeout(TIMEOUT_MS),
  });
  if (response.status !== 202)
    throw new Error(`queueing the newsletter failed with status ${response.status}: ${await response.text()}`);
}

async function isFinished(statusUrl: string): Promise<boolean> {
  const response = await fetch(statusUrl, { signal: AbortSignal.timeout(TIMEOUT_MS) });
  return ((await response.json()) as { isFinished?: boolean }).isFinished === true;
}

async function restartAndSync(cluster: Cluster, admin: Admin, id: number, log: Log): Promise<void> {
  const startedMs = performance.now();
  cluster.restart(id);
  const isInSync = async (): Promise<boolean> => {
    const names = (await admin.topics.list({ includeInternal: true })).map(({ name }) => name);
    const partitions = (await admin.topics.describe(names)).values().flatMap((topic) => topic.partitions);
    return partitions.every(({ replicas, isr }) => isr.includes(id) || !replicas.includes(id));
  };
  await until(`broker ${id} to be in sync`, isInSync, 100);
  log(`broker ${id} started again, and is back in sync (${Math.round(performance.now() - startedMs)} ms)`);
}

/** Polls until `check` returns a truthy value. */
async function until<T>(what: string, check: () => T | Promise<T>, intervalMs = 10): Promise<NonNullable<T>> {
  for (const endMs = performance.now() + TIMEOUT_MS; performance.now() < endMs; await sleep(intervalMs)) {
    const result = await check();
    if (result) return result;
  }
  throw new Error(`waited ${TIMEOUT_MS / 1_000} s for ${what}`);
}
