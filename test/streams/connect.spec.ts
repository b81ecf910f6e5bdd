import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from '@jest/globals';
import { freePort } from '@trunkline/test-support';
import { expectAborted, killJobInTransaction, killTransactionCoordinator } from './fixture/faults.js';
import { type JobFixture, describeEngine } from './fixture/job-fixture.js';

const LINES_PER_WRITE = 200;

describeEngine('Kafka Connect', 'connect', (test) => {
  test('copies a file to a topic exactly once, and back, when one of two workers is killed', async (fixture) => {
    const source = join(fixture.directory, 'source.txt');
    const sink = join(fixture.directory, 'sink.txt');
    const lines: string[] = [];
    const feed = () => {
      const added = Array.from({ length: LINES_PER_WRITE }, (_, index) => `line ${lines.length + index}`);
      appendFileSync(source, `${added.join('\n')}\n`);
      lines.push(...added);
    };
    const processed = () => fixture.committedOutput('lines', lines.length);
    await fixture.topics.create(['lines']);
    await writeAbortedLine(fixture);
    const workers = [await startWorker(fixture), await startWorker(fixture)];
    await fixture.until('both workers are ready', () => Promise.all(workers.map(({ host }) => rest(host, '/health'))));
    const { host } = workers[0]!;

    feed();
    await putConnector(fixture, host, 'source', {
      'connector.class': 'FileStreamSource',
      file: source,
      topic: 'lines',
      'exactly.once.support': 'required',
      'transaction.boundary': 'interval',
      'transaction.boundary.interval.ms': '1000',
      // Records without a key change partition after each batch, so small batches reach every broker. A round-robin
      // partitioner would also scatter the connector's offsets, and a restarted task could then read an old one.
      'producer.override.batch.size': '256',
    });
    await putConnector(fixture, host, 'sink', { 'connector.class': 'FileStreamSink', file: sink, topics: 'lines' });
    await processed();

    const sourceJob = async () => {
      const { worker_id: owner } = await fixture.until('the source task is running', async () => {
        const task = (await rest(host, '/connectors/source/tasks/0/status')) as { state: string; worker_id: string };
        return task.state === 'RUNNING' && task;
      });
      return { process: workers.find((worker) => worker.host === owner)!.process, output: 'lines', feed };
    };
    if (fixture.isCluster) {
      await killTransactionCoordinator(fixture, await sourceJob());
      await processed();
    }
    const interrupted = await killJobInTransaction(fixture, await sourceJob());
    feed();

    expect((await processed()).map(({ value }) => value).toSorted()).toEqual(lines.toSorted());
    await expectAborted(fixture, interrupted);
    // The file sink is at least once.
    const copied = await fixture.until('the sink has written every line', () => {
      const distinct = new Set(readFileSync(sink, 'utf8').split('\n').slice(0, -1));
      return lines.every((line) => distinct.has(line)) && distinct;
    });
    expect(copied).toEqual(new Set(lines));
  });
});

/** The source's own aborted lines are written again, so the sink's output could not show whether it skips them. */
async function writeAbortedLine({ client }: JobFixture): Promise<void> {
  const producer = client.producer({ transactionalId: 'aborted-line' });
  await producer.initTransactions();
  producer.beginTransaction();
  await producer.send({ topic: 'lines', value: 'aborted line' });
  await producer.abortTransaction();
}

async function startWorker(fixture: JobFixture) {
  const port = await freePort();
  const replicas = fixture.brokers.ids.length;
  const settings = {
    'bootstrap.servers': fixture.brokers.bootstrap,
    listeners: `http://127.0.0.1:${port}`,
    'config.storage.replication.factor': replicas,
    'offset.storage.replication.factor': replicas,
    'status.storage.replication.factor': replicas,
    // The tasks of a dead worker move when its session expires, not five minutes later.
    'scheduled.rebalance.max.delay.ms': 0,
    'consumer.session.timeout.ms': 10_000,
  };
  const file = join(fixture.directory, `worker-${port}.properties`);
  const common = readFileSync(new URL('jobs/connect/worker.properties', import.meta.url), 'utf8');
  writeFileSync(file, [common, ...Object.entries(settings).map(([key, value]) => `${key}=${value}`)].join('\n'));
  const process = fixture.start({ mainClass: 'org.apache.kafka.connect.cli.ConnectDistributed', args: [file] });
  return { host: `127.0.0.1:${port}`, process };
}

/** Retries, because a worker rejects changes during a rebalance. */
async function putConnector(fixture: JobFixture, host: string, name: string, config: Record<string, string>) {
  const request = { method: 'PUT', headers: { 'content-type': 'application/json' }, body: JSON.stringify(config) };
  await fixture.until(`connector ${name} exists`, () => rest(host, `/connectors/${name}/config`, request));
}

async function rest(host: string, path: string, request: RequestInit = {}): Promise<unknown> {
  const response = await fetch(`http://${host}${path}`, { ...request, signal: AbortSignal.timeout(30_000) });
  if (!response.ok) throw new Error(`${path} returned ${response.status}: ${await response.text()}`);
  return await response.json();
}
