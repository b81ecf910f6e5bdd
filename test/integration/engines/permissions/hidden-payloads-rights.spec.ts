// The rights that a reader needs to tell which payloads it may show.
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { type Bus, Reject, queue, text, topic } from '@trunkline/bus';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { kafka } from '@trunkline/engine-kafka';
import { until } from '@trunkline/test-support';
import { startBus } from '../../../../libs/console/test/console-client.js';
import type { RunningBroker } from '../../../conformance/client/brokers.js';
import { type Right, SecuredCluster, WAIT_MS } from './secured-cluster.js';

const Pages = queue('pages', text(), { tracked: true });
const Letters = topic('pages.workers.dead', text());
const MARKERS = 'pages.workers.redriven';

let cluster: SecuredCluster;
let app: Bus;
let reader: Bus;

const grant = (operation: Right['operation'], resourceName: string) =>
  cluster.grant('reader', [{ resourceType: 'topic', patternType: 'literal', resourceName, operation }]);
const letters = () => Array.fromAsync(reader.history(Letters), ({ payload }) => payload);

beforeAll(async () => {
  const users = ['admin', 'reader'].map((name) => `user_${name}="pw"`).join(' ');
  const set = {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:admin',
    'sasl.enabled.mechanisms': 'PLAIN',
    'listener.name.sasl_plaintext.plain.sasl.jaas.config': `org.apache.kafka.common.security.plain.PlainLoginModule required ${users};`,
  };
  const broker = await EmbeddedBroker.start({ memory: true, listeners: 'SASL_PLAINTEXT://127.0.0.1:0', set });
  cluster = new SecuredCluster(
    { bootstrap: broker.bootstrap, close: () => broker.close() } as RunningBroker,
    'trunkline',
  );
  await cluster.operator.start();
  const sasl = { mechanism: 'PLAIN', username: 'admin', password: 'pw' } as const;
  app = await startBus(kafka({ brokers: [broker.bootstrap], sasl }), { service: 'app' });
  app.work(Pages, (page) => (page === 'done' ? undefined : Promise.reject(new Reject('unreadable'))));
  for (const id of ['done', 'removed', 'open']) await app.enqueue(Pages, id, { id });
  await until('two jobs have failed', async () => (await app.jobs(Pages).counts()).failed === 2, WAIT_MS);
  await app.job(Pages, 'removed').remove();
  reader = await startBus(cluster.engine('reader'), { service: 'reader', announcements: false });
}, WAIT_MS);

afterAll(async () => {
  await Promise.all([reader?.close(), app?.close()]);
  await cluster?.close();
}, WAIT_MS);

it('reads the kept jobs with Read on their queue alone', async () => {
  await grant('read', 'pages');
  expect(await Array.fromAsync(reader.history(Pages), ({ payload }) => payload)).toEqual(['open']);
});

it('shows no dead letter without Read on its markers, and names that right', async () => {
  await grant('read', Letters.name);
  await expect(letters()).rejects.toThrow(`allow Read on ${MARKERS}`);
  await grant('describe', MARKERS);
  await expect(letters()).rejects.toThrow(`allow Read on ${MARKERS}`);
  await grant('read', MARKERS);
  expect(await letters()).toEqual(['open']);
});
