// Earlier releases planned neither `<queue>.workers.redriven` nor the rights that a hook needs to check its job.
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { Bus, Reject, json, queue } from '@trunkline/bus';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { kafka } from '@trunkline/engine-kafka';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { until } from '@trunkline/test-support';

const WAIT_MS = 30_000;
const buses: Bus[] = [];
let broker: EmbeddedBroker;

beforeAll(async () => {
  const users = ['root', 'shop', 'alerts'].map((name) => `user_${name}="secret"`).join(' ');
  const set = {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:root',
    'sasl.enabled.mechanisms': 'PLAIN',
    'listener.name.sasl_plaintext.plain.sasl.jaas.config': `org.apache.kafka.common.security.plain.PlainLoginModule required ${users};`,
  };
  broker = await EmbeddedBroker.start({ memory: true, listeners: 'SASL_PLAINTEXT://127.0.0.1:0', set });
}, WAIT_MS);

afterAll(async () => {
  await Promise.all(buses.map((bus) => bus.close()));
  await broker.close();
}, WAIT_MS);

it.each([
  { name: 'stored', jobStore: true, createTopics: false, hasMarkerRights: false },
  { name: 'creating', jobStore: true, createTopics: true, hasMarkerRights: false },
  { name: 'permitted', jobStore: true, createTopics: false, hasMarkerRights: true },
  { name: 'logged', jobStore: false, createTopics: false, hasMarkerRights: false },
])(
  'keeps hooks, retry() and clean() working with %j',
  async ({ name, jobStore, createTopics, hasMarkerRights }) => {
    const connect = (username: string) => {
      const sasl = { mechanism: 'PLAIN', username, password: 'secret' } as const;
      const engine = kafka({ brokers: [broker.bootstrap], partitions: 1, sasl, jobStore, createTopics });
      const bus = new Bus({ service: username, engine, clock: nodeClock, random: nodeRandom, announcements: false });
      buses.push(bus);
      return { bus, engine };
    };
    const [root, shop, alerts] = [connect('root'), connect('shop').bus, connect('alerts').bus];
    const Pay = queue(name, json<string>(), { tracked: true });
    const failures: string[] = [];
    let isBroken = true;
    shop.declare({ sends: [Pay], reads: [Pay] });
    shop.work(Pay, () => (isBroken ? Promise.reject(new Reject('the bank is down')) : undefined));
    alerts.onJobFailed(Pay, (payee) => void failures.push(payee));
    await root.bus.start();
    const admin = root.engine.native().admin();
    const markers = `${name}.workers.redriven`;
    for (const bus of [shop, alerts]) {
      const { topics, acls } = bus.plan({ brokerType: jobStore ? 'trunkline' : 'kafka' });
      const jobState = bus === alerts ? [name, `${name}.tl-jobs`, `${name}.tl-snapshots`] : [];
      const denied = hasMarkerRights ? [] : [markers, ...jobState];
      const subject = { principal: `User:${bus.service}`, host: '*', permission: 'allow' } as const;
      const granted = acls
        .filter(({ resourceName }) => !denied.includes(resourceName))
        .map((acl) => ({ ...acl, ...subject }));
      await admin.topics.create(topics.filter((topic) => topic.name !== markers));
      (await admin.acls.create(granted)).check();
      for (const acl of granted)
        await until('the ACL is enforced', async () => (await admin.acls.describe(acl)).length > 0, WAIT_MS);
      await bus.start();
    }

    for (const id of ['ada', 'bob']) {
      await shop.enqueue(Pay, id, { id });
      await expect(shop.job(Pay, id).result()).rejects.toThrow('the bank is down');
    }
    await until('the hook has run twice', () => failures.length === 2, WAIT_MS);
    isBroken = false;
    expect(await shop.job(Pay, 'ada').retry()).toBe(true);
    await shop.job(Pay, 'ada').result();
    expect(await shop.jobs(Pay).clean({ state: 'failed', discardDeadLetters: true })).toBe(1);
    expect({ shop: shop.health().status, alerts: alerts.health().status }).toEqual({ shop: 'up', alerts: 'up' });
  },
  3 * WAIT_MS,
);
