import { type Socket, connect, createServer } from 'node:net';
import type { ClaimedJob, JobWorker, JobWorkerOptions } from '@trunkline/bus/engine';
import type { RedisOptions } from '@trunkline/engine-redis';
import { JOB_HEADER } from '@trunkline/job-store';
import { fromUtf8, utf8 } from '@trunkline/kernel';
import { type RedisServer, freePort } from '@trunkline/test-support';
import { RedisFixture } from '../../redis-fixture.js';

export const fixture = new RedisFixture();
export const CHANNEL = 'mail';
export const NOW = AbortSignal.abort();
export const FAST = { requestTimeoutMs: 1_500, deliveryTimeoutMs: 3_000 };

type Headers = { readonly [Name in keyof typeof JOB_HEADER]?: string | number };

export const keyOf = (name: string) => `tl:{${CHANNEL}/0}:${name}`;
export const valuesOf = (jobs: readonly ClaimedJob[]) => jobs.map(({ record }) => fromUtf8(record.value!));
export const leaseOf = ({ token }: ClaimedJob) => ({ partition: 0, token });
export const complete = (worker: JobWorker, jobs: readonly ClaimedJob[]) =>
  worker.settle(jobs.map((job) => ({ kind: 'complete', result: utf8('done'), ...leaseOf(job) })));

export async function claim(worker: JobWorker, count = 1_000, signal = AbortSignal.timeout(30_000)) {
  return (await worker.claim({ count, bytes: 1 << 24, perKeyMax: 1 }, signal)).jobs;
}

/** Completes all jobs that are ready, and returns their values. */
export async function drain(worker: JobWorker) {
  const values: string[] = [];
  for (let jobs; (jobs = await claim(worker, 1_000, NOW)).length > 0;) {
    values.push(...valuesOf(jobs));
    await complete(worker, jobs);
  }
  return values;
}

export function job(value: string, headers: Headers = {}, key?: string) {
  const named = Object.entries(headers).map(([name, text]) => [Reflect.get(JOB_HEADER, name), utf8(String(text))]);
  const map = new Map(named as [string, Uint8Array][]);
  return { channel: CHANNEL, value: utf8(value), headers: map, ...(key !== undefined && { key: utf8(key) }) };
}

export async function openQueue({ url }: { url: string }, options: RedisOptions = {}) {
  const engine = await fixture.engine({ url, jobStore: true, ...options });
  const queue = (await engine.capabilities.jobs!.open({ channel: CHANNEL, isWork: true }))!;
  const join = (more: Partial<JobWorkerOptions> = {}) => queue.join({ onRevoked: () => {}, ...more });
  return { engine, queue, join };
}

/** Forwards to a server, and closes a connection instead of forwarding the next response that contains `lose`. */
export async function startRelay(server: RedisServer) {
  const port = await freePort();
  const close = () => {
    for (const socket of sockets) socket.destroy();
    listener.close();
  };
  const open = () => new Promise<void>((resolve) => listener.listen(port, '127.0.0.1', resolve));
  const relay = { url: `redis://127.0.0.1:${port}`, lose: undefined as string | undefined, onLoss() {}, open, close };
  const sockets = new Set<Socket>();
  const listener = createServer((client) => {
    const upstream = connect(server.port, '127.0.0.1');
    for (const [from, to] of [
      [client, upstream],
      [upstream, client],
    ] as const) {
      sockets.add(from.on('error', () => {}).on('close', () => to.destroy()));
    }
    client.pipe(upstream).on('data', (data: Buffer) => {
      if (relay.lose === undefined || !data.includes(relay.lose)) return void client.write(data);
      relay.lose = undefined;
      relay.onLoss();
      client.destroy();
    });
  });
  await open();
  fixture.defer(close);
  return relay;
}
