import { Reject, queue, text, topic } from '@trunkline/bus';
import type { AclBinding } from '@trunkline/kafka-client';
import { KafkaEngine } from '@trunkline/engine-kafka';
import { utf8 } from '@trunkline/kernel';
import { type Message, Subscribe, Work } from '@trunkline/nest';
import { nodeClock } from '@trunkline/platform';
import { HANDLING, type Scene, type Situation, handler, waitFor } from './scene.js';
import { operatorOf } from './servers.js';

const Orders = topic('orders', text(), { partitions: 1 });
const Invoices = topic('invoices', text(), { partitions: 1 });
const Scans = queue('scans', text(), { tracked: true, partitions: 1 });
const broker = { on: ['broker'], roles: HANDLING } as const;
const logBased =
  ({ server }: Scene) =>
  () => ({ engine: server.engine({ jobStore: false }) });

/** `begin` denies an operation on the resources whose names start with `name`, and `end` allows it again. */
async function denial(
  scene: Scene,
  operation: AclBinding['operation'],
  resourceType: AclBinding['resourceType'],
  name: string,
) {
  const { deny } = await operatorOf(scene.server, scene.defer);
  let allow: () => Promise<void>;
  const begin = async () => void (allow = await deny({ operation, resourceType, resourceName: scene.prefix + name }));
  return { begin, end: () => allow() };
}

/** Situations in which the broker denies or holds back what a handler needs. */
export const BROKER_SITUATIONS: readonly Situation[] = [
  {
    name: 'a subscription is denied',
    ...broker,
    async arrange(scene) {
      await scene.start([handler(Subscribe(Orders))]);
      const { begin, end } = await denial(scene, 'read', 'topic', 'orders');
      return {
        cause: 'TOPIC_AUTHORIZATION_FAILED',
        begin: () => begin().then(() => scene.sender.publish(Orders, 'order')),
        end,
      };
    },
  },
  {
    name: 'the state of a log-based queue is unavailable',
    ...broker,
    async arrange(scene) {
      await scene.start([handler(Work(Scans))], logBased(scene));
      await scene.sender.enqueue(Scans, 'first', { id: 'first' });
      await scene.sender.job(Scans, 'first').result();
      const { begin, end } = await denial(scene, 'read', 'topic', 'scans.tl-jobs');
      const send = () => void scene.sender.enqueue(Scans, 'second').catch(() => {});
      return { cause: 'scans.tl-jobs', begin: () => begin().then(send), end };
    },
  },
  {
    name: 'the forwarding of a delayed job is denied',
    ...broker,
    async arrange(scene) {
      const Mail = queue('mail', text(), { partitions: 1 });
      await scene.start([handler(Work(Mail))], logBased(scene));
      const { begin, end } = await denial(scene, 'write', 'topic', 'mail');
      const delay = () => scene.sender.enqueue(Mail, 'reminder', { delayMs: 5_000 });
      return {
        cause: /mail.*(AUTHORIZATION_FAILED|Write)|AUTHORIZATION_FAILED.*mail/,
        begin: () => delay().then(begin),
        end,
      };
    },
  },
  {
    name: 'a subscriber may not read its redriven events',
    ...broker,
    roles: ['only handles'],
    async arrange(scene) {
      let runs = 0;
      await scene.start([
        handler(Subscribe(Orders), () => (runs++ === 0 ? Promise.reject(new Reject('bad')) : undefined)),
      ]);
      await scene.sender.publish(Orders, 'order');
      const { group } = await waitFor('it is dead', () =>
        scene.bus.health().lanes.find((each) => each.deadLettered === 1),
      );
      const { deny } = await operatorOf(scene.server, scene.defer);
      let allow: () => Promise<void>;
      const begin = async () => {
        await deny({ operation: 'describe', resourceType: 'cluster', resourceName: 'kafka-cluster' });
        allow = await deny({ operation: 'read', resourceType: 'topic', resourceName: `${group}.tl-retry` });
        await scene.sender.deadLetters(group!).redrive();
      };
      return { cause: 'allow this service Read and Write', begin, end: () => allow() };
    },
    ownServer: {},
  },
  {
    name: 'transactions cannot be committed',
    ...broker,
    roles: ['sends and handles'],
    async arrange(scene) {
      const forward = (order: string, cause: Message) => scene.bus.publish(Invoices, order, { cause });
      await scene.start([handler(Subscribe(Orders, { transactional: true }), forward)]);
      const { begin, end } = await denial(scene, 'write', 'transactional_id', '');
      return {
        cause: 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED',
        begin: () => begin().then(() => scene.sender.publish(Orders, 'order')),
        end,
      };
    },
  },
  {
    name: 'a transaction has blocked a partition for over 15 minutes',
    ...broker,
    roles: ['only handles'],
    async arrange(scene) {
      let aheadMs = 0;
      const clock = {
        nowMs: () => nodeClock.nowMs(),
        monotonicMs: () => nodeClock.monotonicMs() + aheadMs,
        after: (delayMs: number, run: () => void) => nodeClock.after(delayMs, run),
      };
      await scene.start([handler(Subscribe(Orders))], () => ({
        engine: new KafkaEngine({ brokers: [scene.server.address] }, { clock }),
      }));
      const { client } = await operatorOf(scene.server, scene.defer);
      const producer = client.producer({ transactionalId: `${scene.prefix}hanging` });
      const begin = async () => {
        await producer.initTransactions();
        producer.beginTransaction();
        await producer.send({ topic: `${scene.prefix}orders`, value: utf8('open') });
        await waitFor('the subscriber has seen the transaction for 15 minutes', async () => {
          if ((await scene.check()).message?.includes('transaction') === true) return true;
          await new Promise((resolve) => setTimeout(resolve, 2_000));
          aheadMs += 1_000_000;
          return false;
        });
      };
      return { cause: 'open for over 15 minutes', begin, end: () => producer.abortTransaction() };
    },
  },
];
