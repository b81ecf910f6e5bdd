// The `written-*` files that a crash leaves beside the segments which no recovery point covers.
import { cpSync, existsSync, readdirSync, rmSync } from 'node:fs';
import { text, topic } from '@trunkline/bus';
import { checkLog } from '@trunkline/broker-log';
import { NodeDisk, crc32c } from '@trunkline/platform';
import { waitFor } from '../../../wait.mjs';

const Receipts = topic('receipts', text(), { partitions: 1 });
const NODES = [1, 2, 3];
const FIRST = '0'.repeat(20);
const MARKER = `written-${FIRST}`;
const replicaOn = (node) => `broker/node-${node}/${Receipts.name}-0`;

export async function write(store) {
  const admin = store.newClient().admin();
  (await admin.topics.create([{ name: Receipts.name, assignments: [NODES] }])).check();
  const { bus } = await store.startBus('receipts');
  for (const receipt of ['first', 'second']) await bus.publish(Receipts, receipt);
  await waitFor('the markers', () => NODES.every((node) => existsSync(`${replicaOn(node)}/${MARKER}`)));
}

/** Checks each replica, and a copy of it without its segment. Only the marker shows that the copy has lost records. */
export async function inspectFiles() {
  const findingsOf = async (dir) =>
    (await checkLog(new NodeDisk(), dir, crc32c)).findings.map(({ message }) => message);
  const replicas = [];
  for (const node of NODES) {
    const dir = replicaOn(node);
    cpSync(dir, 'copy', { recursive: true });
    rmSync(`copy/${FIRST}.log`);
    replicas.push({
      markers: readdirSync(dir).filter((name) => name.startsWith('written-')),
      findings: await findingsOf(dir),
      reportsLostSegment: (await findingsOf('copy')).some((message) => message.includes(`${FIRST}.log has vanished`)),
    });
    rmSync('copy', { recursive: true });
  }
  return replicas;
}

export async function read(store, replicas) {
  const { bus } = await store.startBus('receipts');
  await bus.publish(Receipts, 'third');
  const stored = await Array.fromAsync(bus.history(Receipts));
  return { replicas, receipts: stored.map(({ payload, message }) => `${message.offset}: ${payload}`) };
}

export const expected = () => ({
  replicas: NODES.map(() => ({ markers: [MARKER], findings: [], reportsLostSegment: true })),
  receipts: ['0: first', '1: second', '2: third'],
});
