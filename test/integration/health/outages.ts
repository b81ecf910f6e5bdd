import { randomBytes } from 'node:crypto';
import { type Message, combined, queue, text, topic, topicPattern } from '@trunkline/bus';
import { Subscribe, Work } from '@trunkline/nest';
import { startTcpRelay } from '../engines/outages/tcp-relay.js';
import { ALL_ROLES, HANDLING, SENDING, type Situation, WAIT_MS, handler, waitFor } from './scene.js';
import { startServer } from './servers.js';

const Orders = topic('orders', text(), { partitions: 1 });
const Scans = queue('scans', text(), { tracked: true });
const real = { on: ['redis', 'broker'], ownServer: {} } as const;
const handlers = () => [handler(Subscribe(Orders)), handler(Work(Scans))];
const ignore = () => {};

/** Situations in which a server is unreachable or full. */
export const OUTAGES: readonly Situation[] = [
  {
    name: 'the server is killed',
    ...real,
    roles: ALL_ROLES,
    async arrange(scene) {
      const { server } = scene;
      await scene.start(handlers());
      await scene.sender.publish(Orders, 'first');
      return { cause: server.address, begin: () => server.kill(), end: () => server.start() };
    },
  },
  {
    name: 'the server is killed before any send, without announcements',
    ...real,
    roles: ['only sends'],
    async arrange(scene) {
      const { server } = scene;
      await scene.start([], () => ({ announcements: false }));
      return { cause: `${server.address} is unreachable`, begin: () => server.kill(), end: () => server.start() };
    },
  },
  {
    name: 'the server is frozen',
    ...real,
    roles: ALL_ROLES,
    async arrange(scene) {
      const { server } = scene;
      await scene.start(handlers());
      await scene.sender.publish(Orders, 'first');
      const end = () => server.signal('SIGCONT');
      scene.defer(end);
      const begin = () => {
        server.signal('SIGSTOP');
        scene.sender.publish(Orders, 'second').catch(ignore);
      };
      return { cause: /no response|timed out|not responded/, begin, end };
    },
  },
  {
    name: 'the server is absent at a start with connectInBackground',
    ...real,
    roles: ALL_ROLES,
    async arrange(scene) {
      await scene.server.kill();
      await scene.start(handlers(), () => ({ connectInBackground: true }));
      return { cause: scene.server.address, end: () => scene.server.start() };
    },
  },
  {
    name: 'one server of combined() is killed',
    ...real,
    roles: ALL_ROLES,
    async arrange(scene) {
      const { server } = scene;
      const isRedis = server.engine().name === 'redis';
      const other = await startServer(isRedis ? 'broker' : 'redis');
      scene.defer(() => other.close());
      const [topics, rest] = isRedis ? [other, server] : [server, other];
      await scene.start(handlers(), () => ({ engine: combined({ topics: topics.engine(), rest: rest.engine() }) }));
      const cause = isRedis ? 'the redis engine (rest)' : 'the kafka engine (topics)';
      return { cause, begin: () => server.kill(), end: () => server.start() };
    },
  },
  {
    name: 'a global rate permit cannot be granted',
    on: ['redis'],
    ownServer: {},
    roles: HANDLING,
    async arrange(scene) {
      const { server } = scene;
      const topics = await startServer('redis');
      scene.defer(() => topics.close());
      const limited = handler(Subscribe(Orders, { rate: { count: 10, perMs: 1_000, global: true } }));
      await scene.start([limited], () => ({ engine: combined({ topics: topics.engine(), rest: server.engine() }) }));
      const begin = () => server.kill().then(() => scene.sender.publish(Orders, 'waits'));
      return { cause: /subscribe \S+ is failed: .*permit/, begin, end: () => server.start() };
    },
  },
  {
    name: 'the topics of a pattern cannot be listed',
    on: ['redis'],
    ownServer: {},
    roles: ['only handles'],
    async arrange(scene) {
      const { server } = scene;
      await scene.start([handler(Subscribe(topicPattern(/^shop/, text(), { refreshMs: 100 })))]);
      return { cause: 'cannot list topics', begin: () => server.kill(), end: () => server.start() };
    },
  },
  {
    name: 'a key returns while its aborted run continues',
    on: ['redis'],
    roles: HANDLING,
    async arrange(scene) {
      const { server } = scene;
      const relay = await startTcpRelay(Number(server.address.split(':')[1]));
      scene.defer(() => relay.cut());
      const { open, opened } = scene.gate();
      let signal: AbortSignal | undefined;
      const worker = handler(Work(Scans), (_: string, message: Message) => ((signal ??= message.signal), opened));
      await scene.start([worker], () => ({
        engine: server.engine({ url: `redis://127.0.0.1:${relay.port}`, graceMs: 2_000 }),
      }));
      const other = await scene.peer([]);
      const begin = async () => {
        await scene.sender.enqueue(Scans, 'hangs', { key: 'a', id: 'first' });
        await waitFor('the job runs', () => signal);
        relay.cut();
        const successor = other.work(Scans, () => {});
        await other.job(Scans, 'first').result({ timeoutMs: WAIT_MS });
        await successor.close();
        await other.enqueue(Scans, 'waits', { key: 'a' });
        await relay.restore();
      };
      return { cause: 'waits for a handler with its key', begin, end: open };
    },
  },
  ...['its first send', 'a later send'].map((which): Situation => ({
    name: `Redis lacks the replicas for ${which}`,
    on: ['redis'],
    ownServer: {},
    roles: ['only sends'],
    async arrange(scene) {
      const need = (replicas: string) => scene.server.cli('config', 'set', 'min-replicas-to-write', replicas);
      const send = () => scene.sender.publish(Orders, 'order');
      await scene.start([]);
      if (which === 'a later send') await send();
      const begin = () => (need('1'), void send().catch(ignore));
      return { cause: /cannot send to \S+orders: .*NOREPLICAS/, begin, end: () => (need('0'), send()) };
    },
  })),
  {
    name: 'the broker closes the connection at each attempt of a send',
    on: ['broker'],
    ownServer: { 'socket.request.max.bytes': '20000' },
    roles: ['only sends'],
    async arrange(scene) {
      const send = (scan: string) => scene.sender.enqueue(Scans, scan);
      await scene.start([]);
      await send('first');
      const begin = () => void send(randomBytes(50_000).toString('hex')).catch(ignore);
      return { cause: /cannot send to \S+scans: .*closed the connection/, begin, end: () => send('small') };
    },
  },
  {
    name: 'Redis is full',
    on: ['redis'],
    ownServer: {},
    roles: SENDING,
    async arrange(scene) {
      const limit = (bytes: string) => scene.server.cli('config', 'set', 'maxmemory', bytes);
      await scene.start(handlers());
      await scene.sender.publish(Orders, 'first');
      const begin = () => (limit('1'), void scene.sender.publish(Orders, 'second').catch(ignore));
      return { cause: 'maxmemory', begin, end: () => limit('0') };
    },
  },
  {
    name: "the broker's job store is full",
    on: ['broker'],
    ownServer: { 'trunkline.job.store.max.bytes': '200000' },
    roles: SENDING,
    async arrange(scene) {
      await scene.start([handler(Subscribe(Orders))]);
      const send = () => scene.sender.enqueue(Scans, 'scan');
      const begin = async () => {
        for (let isFull = false; !isFull;) {
          const sends = await Promise.allSettled(Array.from({ length: 200 }, send));
          isFull = sends.some(({ status }) => status === 'rejected');
        }
      };
      const end = async () => {
        await scene.peer([handler(Work(Scans))], { service: 'scanner' });
        await waitFor('the queue accepts a job', send);
      };
      return { cause: /job store .*is full/, begin, end };
    },
  },
];
