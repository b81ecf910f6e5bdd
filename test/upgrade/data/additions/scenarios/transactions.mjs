// Committed, aborted and open transactions, each with a record and an offset, and the feature levels that enable them.
import { readReplica } from '../../../../e2e/cluster/replica-reader.ts';
import { waitFor } from '../../../wait.mjs';

const LEDGER = { topic: 'ledger', partition: 0 };
const IDS = ['aborted', 'committed', 'open'];
const FEATURES = ['transaction.version', 'group.version', 'share.version'];

export async function write(store) {
  const client = store.newClient();
  // Short segments put the aborted transaction in the index of a closed one.
  const topic = { name: LEDGER.topic, partitions: 1, configs: { 'segment.ms': '1' } };
  (await client.admin().topics.create([topic])).check();
  await (await begin(client, 'aborted')).abortTransaction();
  await (await begin(client, 'committed')).commitTransaction();
  await waitForState(client, 'aborted', 'CompleteAbort');
  await waitForState(client, 'committed', 'CompleteCommit');
  await begin(client, 'open');
  await client.producer().send({ ...LEDGER, value: 'plain' });
}

export async function read(store) {
  const client = store.newClient();
  const admin = client.admin();
  const { finalized } = await admin.cluster.describeFeatures();
  const transactions = await admin.transactions.describe(IDS);
  const found = {
    features: FEATURES.map((name) => finalized.get(name)?.max),
    states: IDS.map((id) => transactions.value(id).state),
    openPartitions: transactions.value('open').partitions.map(({ topic }) => topic),
    whileOpen: await readCommitted(client, 4),
  };
  found.openPartitions.sort((a, b) => a.localeCompare(b));
  // A new producer with the same id aborts the stored transaction.
  const successor = client.producer({ transactionalId: 'open' });
  await successor.initTransactions();
  await successor.transaction(() => successor.send({ ...LEDGER, value: 'new' }));
  found.afterwards = await readCommitted(client, 9);
  const groups = IDS.map((groupId) => ({ groupId, partitions: [LEDGER] }));
  const offsets = await admin.groups.listOffsets(groups, { requireStable: true });
  found.offsets = IDS.map((groupId) => offsets.value(groupId).value(LEDGER)?.offset ?? 'none');
  return found;
}

export function expected({ name }) {
  const onEachReplica = (values) => Array(name === 'cluster' ? 3 : 1).fill(values);
  return {
    features: [2, 1, 1],
    states: ['CompleteAbort', 'CompleteCommit', 'Ongoing'],
    openPartitions: ['__consumer_offsets', 'ledger'],
    whileOpen: onEachReplica(['committed']),
    afterwards: onEachReplica(['committed', 'plain', 'new']),
    offsets: ['none', 1, 'none'],
  };
}

async function begin(client, id) {
  const producer = client.producer({ transactionalId: id, transactionTimeoutMs: 900_000 });
  await producer.initTransactions();
  producer.beginTransaction();
  await producer.send({ ...LEDGER, value: id });
  await producer.sendOffsetsToTransaction([{ ...LEDGER, offset: 1 }], { groupId: id, generationId: -1, memberId: '' });
  return producer;
}

function waitForState(client, id, state) {
  return waitFor(state, async () => (await client.admin().transactions.describe([id])).value(id).state === state);
}

/** The committed values of each replica, once its last stable offset has reached `offset`. */
async function readCommitted(client, offset) {
  const [{ replicas }] = (await client.admin().topics.describe([LEDGER.topic])).value(LEDGER.topic).partitions;
  let contents;
  await waitFor(`the stable offset ${offset}`, async () => {
    contents = await Promise.all(replicas.map((nodeId) => readReplica(client, nodeId, LEDGER)));
    return contents.every(({ lastStableOffset }) => lastStableOffset >= offset);
  });
  return contents.map(({ records }) => records.map(({ value }) => value));
}
