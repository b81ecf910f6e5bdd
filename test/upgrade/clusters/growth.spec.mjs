import { fork } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { afterEach, describe, expect, it, jest } from '@jest/globals';
import { fromUtf8 } from '@trunkline/kernel';
import { itUnless, until } from '@trunkline/test-support';
import { newClient } from '../../e2e/cluster/recorder.js';
import { Nodes } from '../../e2e/operations/nodes.js';
import { SourceTree, whyUnavailable } from '../release.mjs';

const APP = fileURLToPath(new URL('app.mjs', import.meta.url));
const LIMIT_MS = 90_000;
const HOUR_MS = 3_600_000;
const QUEUES = Array.from({ length: 24 }, (_, index) => `queue-${index}`);
const ids = (prefix) => Array.from({ length: 20 }, (_, index) => `${prefix}-${index}`);

const byName = (left, right) => left.localeCompare(right);

jest.setTimeout(600_000);

const cleanups = [];
let records = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
  records = [];
});

const handled = (kind) => records.filter((record) => record.kind === kind).map(({ id }) => id);
const waitForAll = (kind, wanted) =>
  until(`every ${kind} is handled`, () => wanted.every((id) => handled(kind).includes(id)), LIMIT_MS);

function open(tree) {
  cleanups.push(() => tree.close());
  return tree;
}

async function startApp(script, options) {
  const child = fork(script, [JSON.stringify({ queues: QUEUES, ...options })], { execArgv: [], env: {} });
  const exited = once(child, 'exit');
  const kill = () => (child.kill('SIGKILL'), exited);
  cleanups.push(kill);
  const pending = new Map();
  child.on('message', (message) => (message.record ? records.push(message.record) : pending.get(message.id)(message)));
  const run = async (command, ...args) => {
    const id = pending.size;
    const { result, error } = await new Promise((resolve) => {
      pending.set(id, resolve);
      child.send({ id, command, args });
    });
    if (error !== undefined) throw new Error(error);
    return result;
  };
  await run('start');
  return { run, kill, stop: () => run('drain').then(kill) };
}

function connect(bootstrap) {
  const client = newClient(bootstrap, 'operator');
  cleanups.push(() => client.close({ timeoutMs: 100 }));
  return client;
}

/** Writes one value in a transaction, and leaves the transaction open if there is no `end`. */
async function transact(client, transactionalId, value, end) {
  const producer = client.producer({ transactionalId, transactionTimeoutMs: 600_000 });
  await producer.initTransactions();
  await producer.beginTransaction();
  await producer.send({ topic: 'ledger', value });
  if (end !== undefined) await producer[end]();
}

/** Runs the application on `embedded()` until it has work in every state. */
async function leaveDirectory(script, nodes, end) {
  const embedded = { dataDir: nodes.dataDir(1), address: nodes.address(1) };
  const first = await startApp(script, embedded);
  await Promise.all([first.run('subscribe'), first.run('work', QUEUES), first.run('schedule')]);
  await Promise.all(ids('seen').map((id) => first.run('publish', id)));
  await Promise.all(QUEUES.map((name) => first.run('enqueue', name, `${name}-finished`)));
  await Promise.all(QUEUES.map((name) => first.run('result', name, `${name}-finished`)));
  await waitForAll('event', ids('seen'));
  await until('the schedule runs', () => handled('tick').length > 0, LIMIT_MS);
  await first.stop();

  const sender = await startApp(script, embedded);
  await Promise.all(ids('unseen').map((id) => sender.run('publish', id)));
  for (const [id, options] of Object.entries({ waiting: {}, soon: { delayMs: 3_000 }, later: { delayMs: HOUR_MS } })) {
    await Promise.all(QUEUES.map((name) => sender.run('enqueue', name, `${name}-${id}`, options)));
  }
  const client = connect(nodes.address(1));
  (await client.admin().topics.create([{ name: 'ledger', partitions: 1 }])).check();
  await transact(client, 'one', 'committed', 'commitTransaction');
  await transact(client, 'two', 'aborted', 'abortTransaction');
  await transact(client, 'three', 'open');
  await client.close({ timeoutMs: 100 });
  expect(nodes.offline('grow', nodes.dataDir(1))).toMatchObject({
    status: 1,
    stderr: expect.stringContaining('cannot lock'),
  });
  await sender[end]();
}

async function readCommitted(client, last) {
  const consumer = client.consumer({ reset: 'earliest', isolationLevel: 'read_committed' });
  await consumer.assign([{ topic: 'ledger', partition: 0 }]);
  const values = [];
  const poll = async () => values.push(...(await consumer.poll(100)).map(({ value }) => fromUtf8(value)));
  await until('the ledger is read', async () => (await poll()) > 0 && values.at(-1) === last, LIMIT_MS);
  return values;
}

async function growAndKillOriginal(writer, end) {
  const current = open(SourceTree.current());
  const [script, writerScript, broker, cli] = await Promise.all([
    current.bundle(APP),
    (writer ?? current).bundle(APP),
    current.bundleBroker(),
    current.bundleCli(),
  ]);
  const nodes = await Nodes.create(3, broker);
  cleanups.push(() => nodes.close());
  await leaveDirectory(writerScript, nodes, end);
  const lastTickMs = handled('tick').at(-1);

  expect(nodes.offline('grow', nodes.dataDir(1), '--dry-run').stdout).toContain('would become a cluster node');
  const { stdout } = nodes.offline('grow', nodes.dataDir(1));
  const [, clusterId] = /is now a cluster node: cluster\.id=(\S+), node\.id=1\n/.exec(stdout);
  expect(nodes.offline('grow', nodes.dataDir(1)).stdout).toContain('is already a cluster node');
  const grow = async () => {
    const child = fork(cli, ['cluster', 'grow', '--yes', '--brokers', nodes.bootstrap], {
      execArgv: [],
      env: {},
      silent: true,
    });
    const [[code], stderr] = await Promise.all([once(child, 'close'), child.stderr.toArray(), child.stdout.toArray()]);
    return { code, stderr: stderr.join('') };
  };
  await nodes.start(1);
  expect(await grow()).toEqual({ code: 1, stderr: expect.stringContaining('1 running voter, and needs 3') });
  for (const id of [2, 3]) nodes.format(id, clusterId, '--join');
  await Promise.all([nodes.start(2), nodes.start(3)]);

  // The application sends while its data is copied.
  const app = await startApp(script, { brokers: nodes.bootstrap.split(',') });
  const during = [];
  let result;
  void grow().then((ended) => (result = ended));
  while (result === undefined) {
    during.push(`during-${during.length}`);
    await app.run('enqueue', QUEUES[during.length % QUEUES.length], during.at(-1));
  }
  expect(result).toEqual({ code: 0, stderr: expect.stringContaining('node 3 is a voter') });
  const client = connect(nodes.bootstrap);
  const admin = client.admin();
  (await admin.topics.create([{ name: 'created-later' }])).check();
  await until('every partition has three replicas in sync', async () => {
    const names = (await admin.topics.list({ includeInternal: true })).map(({ name }) => name);
    const partitions = (await admin.topics.describe([...new Set([...names, 'created-later'])]))
      .values()
      .flatMap((one) => one.partitions);
    return partitions.every(({ isr }) => isr.length === 3);
  });

  await nodes.kill(1);
  await Promise.all([app.run('subscribe'), app.run('work', QUEUES), app.run('schedule')]);
  await app.run('publish', 'after');
  const jobs = (...suffixes) => QUEUES.flatMap((name) => suffixes.map((suffix) => `${name}-${suffix}`));
  await waitForAll('job', [...jobs('waiting', 'soon'), ...during]);
  for (const name of QUEUES) {
    expect(await app.run('result', name, `${name}-finished`)).toEqual({ done: `${name}-finished` });
    expect(await app.run('status', name, `${name}-later`)).toMatchObject({ state: 'delayed' });
  }
  await Promise.all(QUEUES.map((name) => app.run('runNow', name, `${name}-later`)));
  await waitForAll('job', jobs('later'));
  await waitForAll('event', [...ids('unseen'), 'after']);
  await until('the schedule continues', () => handled('tick').at(-1) > lastTickMs, LIMIT_MS);
  expect(handled('job').sort(byName)).toEqual(
    [...jobs('finished', 'waiting', 'soon', 'later'), ...during].sort(byName),
  );
  expect(handled('event').sort(byName)).toEqual([...ids('seen'), ...ids('unseen'), 'after'].sort(byName));
  expect(handled('tick')).toEqual([...new Set(handled('tick'))]);
  // The coordinator must still know the open transaction, and abort it for the next producer with its id.
  await transact(client, 'three', 'after', 'commitTransaction');
  expect(await readCommitted(client, 'after')).toEqual(['committed', 'after']);
}

describe("an embedded broker's directory grows into three nodes, which survive the loss of the original", () => {
  it('after a crash of the current version', () => growAndKillOriginal(undefined, 'kill'));
  itUnless(whyUnavailable(), 'after a shutdown of the last release', () =>
    growAndKillOriginal(open(SourceTree.released()), 'stop'),
  );
});
