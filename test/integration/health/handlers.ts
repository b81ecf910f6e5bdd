import { type NestInterceptor, UseInterceptors } from '@nestjs/common';
import { Reject, call, every, fixed, queue, text, topic, topicPattern } from '@trunkline/bus';
import { OnJobFailed, Respond, Schedule, Subscribe, Work } from '@trunkline/nest';
import { timeout } from 'rxjs';
import { HANDLING, type Scene, type Situation, handler, waitFor } from './scene.js';
import { operatorOf } from './servers.js';

const Orders = topic('orders', text(), { partitions: 1 });
const Placed = Orders.eventKind('placed', text());
const Paid = Orders.eventKind('paid', text());
const Media = queue('media', text(), { tracked: true });
const Resize = Media.jobKind('resize', text());
const Quote = call('quote', { request: text(), reply: text() });
const real = { on: ['redis', 'broker'], roles: HANDLING } as const;
const slow = { on: ['memory'], roles: HANDLING, ownServer: {} } as const;
const keys = (count: number) => Array.from({ length: count }, (_, index) => String(index));

const PATTERNS = [
  {
    noun: 'a subscriber',
    decorator: (options: object) => Subscribe(Orders, options),
    send: ({ sender }: Scene) => sender.publish(Orders, 'order'),
  },
  {
    noun: 'a worker',
    decorator: (options: object) => Work(Media, options),
    send: ({ sender }: Scene) => sender.enqueue(Media, 'film'),
  },
  {
    noun: 'a responder',
    decorator: (options: object) => Respond(Quote, options),
    send: ({ sender }: Scene) => void sender.request(Quote, 'tea').catch(() => {}),
  },
];

const timeoutInterceptor: NestInterceptor = { intercept: (_, next) => next.handle().pipe(timeout(200)) };

/** A method that throws until `fix` is called. */
function broken() {
  let isBroken = true;
  const method = () => {
    if (isBroken) throw new Error('the mail server is down');
  };
  return { method, fix: () => void (isBroken = false) };
}

/** Situations in which a handler cannot continue although its server works. */
export const HANDLER_SITUATIONS: readonly Situation[] = [
  ...PATTERNS.flatMap(({ noun, decorator, send }): Situation[] => [
    {
      name: `${noun} outlives its timeoutMs`,
      ...real,
      async arrange(scene) {
        const { open, opened } = scene.gate();
        await scene.start([handler(decorator({ timeoutMs: 200 }), () => opened.then(() => 'late'))]);
        return { cause: 'exceeded timeoutMs (200)', begin: () => send(scene), end: open };
      },
    },
    {
      name: `${noun} outlives an interceptor's timeout()`,
      ...real,
      async arrange(scene) {
        const { open, opened } = scene.gate();
        await scene.start([
          handler([decorator({}), UseInterceptors(timeoutInterceptor)], () => opened.then(() => 'late')),
        ]);
        return { cause: 'outlasted its interceptors', begin: () => send(scene), end: open };
      },
    },
  ]),
  ...PATTERNS.slice(0, 2).flatMap(({ noun, decorator, send }): Situation[] => [
    {
      name: `${noun} is stalled`,
      ...real,
      async arrange(scene) {
        const { open, opened } = scene.gate();
        await scene.start([handler(decorator({ concurrency: 1 }), () => opened)]);
        const begin = () => Promise.all([send(scene), send(scene)]);
        return { cause: 'is stalled', begin, end: open, checkOptions: { stalledAfterMs: 500 } };
      },
    },
    {
      name: `the breaker of ${noun} is open`,
      ...slow,
      async arrange(scene) {
        const { method, fix } = broken();
        await scene.start([handler(decorator({ breaker: true }), method)]);
        const begin = () => Promise.all(keys(1_000).map(async () => await send(scene)));
        return { cause: /breaker.*the mail server is down/, begin, end: fix };
      },
    },
  ]),
  {
    name: "a schedule's run hangs",
    ...slow,
    roles: ['only handles'],
    async arrange(scene) {
      const { open, opened } = scene.gate();
      let hangs = false;
      await scene.start([handler(Schedule('digest', every(60_000)), () => (hangs ? opened : undefined))]);
      return { cause: /digest.*(skipped|still running)/, begin: () => (hangs = true), end: open };
    },
  },
  {
    name: 'a partition has reached its limit of blocked keys',
    ...real,
    async arrange(scene) {
      const { method, fix } = broken();
      await scene.start([handler(Subscribe(Orders, { retry: { attempts: 100, backoff: fixed(7_000) } }), method)]);
      const begin = () => Promise.all(keys(1_100).map((key) => scene.sender.publish(Orders, 'order', { key })));
      return { cause: /orders.*\b1,?000\b/, begin, end: fix };
    },
  },
  {
    name: 'an event of a new kind is held for a minute',
    ...slow,
    roles: ['only handles'],
    async arrange(scene) {
      await scene.start([handler(Subscribe(Placed))]);
      const canary = await scene.peer([handler(Subscribe(Placed)), handler(Subscribe(Paid))]);
      return { cause: '"paid"', begin: () => canary.publish(Paid, 'order', { key: 'a' }), end: () => canary.close() };
    },
  },
  {
    name: 'the handler of an event kind is closed',
    ...real,
    async arrange(scene) {
      await scene.start([]);
      const subscribe = (kind = Placed) => scene.bus.subscribe(kind, () => {});
      const [placed] = [subscribe(), subscribe(Paid)];
      await placed.ready();
      const begin = () => placed.close().then(() => scene.sender.publish(Placed, 'order'));
      return { cause: 'the kind "placed"', begin, end: subscribe };
    },
  },
  {
    name: 'no worker takes a job kind for ten minutes',
    ...slow,
    async arrange(scene) {
      await scene.start([handler(Work(Media))]);
      const end = () => scene.peer([handler(Work(Resize))]);
      return { cause: '10 minutes: "resize"', begin: () => scene.sender.enqueue(Resize, 'photo'), end };
    },
  },
  {
    name: 'no worker takes a job without a kind for ten minutes',
    ...slow,
    roles: ['only handles'],
    async arrange(scene) {
      await scene.start([handler(Work(Resize))]);
      const end = () => scene.peer([handler(Work(Media))]);
      return { cause: '10 minutes', begin: () => scene.sender.enqueue(Media, 'film'), end };
    },
  },
  {
    name: 'a failure hook keeps throwing',
    ...slow,
    async arrange(scene) {
      const { method, fix } = broken();
      await scene.start([
        handler(Work(Media), () => Promise.reject(new Reject('bad'))),
        handler(OnJobFailed(Media), method),
      ]);
      const begin = () => scene.sender.enqueue(Media, 'film');
      return { cause: /the hook keeps failing.*the mail server is down/, begin, end: fix };
    },
  },
  {
    name: "a set's final job cannot be enqueued",
    ...real,
    roles: ['only handles'],
    async arrange(scene) {
      const Done = queue('done', text());
      await scene.start([handler(Work(Media))], () => ({ limits: { maxMessageBytes: 2_000 } }));
      const other = await scene.peer([]);
      const begin = () => other.jobSet(Media, 'album').seal({ queue: Done, payload: 'x'.repeat(5_000) });
      return {
        cause: 'the final job of set "album" cannot be enqueued',
        begin,
        end: () => other.work(Media, () => {}),
      };
    },
  },
  {
    name: '4,000 redriven events are blocked',
    ...slow,
    roles: ['sends and handles'],
    async arrange(scene) {
      const { method, fix } = broken();
      let isRedriven = false;
      const run = () => (isRedriven ? method() : Promise.reject(new Reject('bad')));
      await scene.start([handler(Subscribe(Orders, { retry: { attempts: 100, backoff: fixed(60_000) } }), run)]);
      const begin = async () => {
        await Promise.all(keys(4_001).map((key) => scene.sender.publish(Orders, 'order', { key })));
        const { group } = await waitFor('all are dead', () =>
          scene.bus.health().lanes.find((each) => each.deadLettered === 4_001),
        );
        isRedriven = true;
        await scene.bus.deadLetters(group!).redrive();
      };
      return { cause: '4000 events', begin, end: fix };
    },
  },
  {
    name: 'a table has more than maxKeys keys',
    ...real,
    async arrange(scene) {
      const Prices = topic('prices', text(), { compact: true, tombstones: true });
      await scene.start([]);
      const table = scene.bus.table(Prices, { maxKeys: 1 });
      await table.ready();
      const begin = () => Promise.all(keys(2).map((key) => scene.sender.publish(Prices, '1', { key })));
      const end = () => table.handler.close().then(() => scene.bus.table(Prices, { maxKeys: 2 }).ready());
      return { cause: 'raise maxKeys', begin, end };
    },
  },
  {
    name: 'an external topic is missing',
    on: ['broker'],
    roles: ['only handles'],
    async arrange(scene) {
      const Ledger = topic('ledger', text(), { external: true });
      await scene.start([handler(Subscribe(Ledger))], () => ({ connectInBackground: true }));
      const { admin } = await operatorOf(scene.server, scene.defer);
      const name = `${scene.prefix}ledger`;
      return { cause: /ledger does not exist/, end: () => admin.topics.create([{ name }]) };
    },
  },
  {
    name: "a pattern's new subscriber has not joined its group",
    on: ['broker'],
    ownServer: { 'group.initial.rebalance.delay.ms': '3000' },
    roles: ['sends and handles'],
    async arrange(scene) {
      await scene.start([handler(Subscribe(topicPattern(/^orders/, text(), { refreshMs: 100 })))]);
      return {
        cause: /orders.* is (starting|waiting)/,
        begin: () => scene.sender.publish(Orders, 'order'),
        end: () => {},
      };
    },
  },
  {
    name: 'more than maxTopics match a pattern',
    on: ['broker'],
    roles: ['only handles'],
    async arrange(scene) {
      await scene.start([handler(Subscribe(topicPattern(/^eu\./, text(), { refreshMs: 100, maxTopics: 1 })))]);
      const { admin } = await operatorOf(scene.server, scene.defer);
      const [first, second] = [`${scene.prefix}eu.a`, `${scene.prefix}eu.b`];
      await admin.topics.create([{ name: first }]);
      await waitFor('the first is consumed', () => scene.bus.health().lanes[0]?.state === 'running');
      const begin = () => admin.topics.create([{ name: second }]);
      return { cause: 'raise maxTopics', begin, end: () => admin.topics.delete([second]) };
    },
  },
];
