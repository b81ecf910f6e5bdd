import { afterAll, afterEach, beforeAll, expect, it } from '@jest/globals';
import { Bus, json, limit, queue } from '@trunkline/bus';
import { kafka } from '@trunkline/engine-kafka';
import { NodeNetwork, nodeClock, nodeRandom } from '@trunkline/platform';
import { startTestBroker, until } from '@trunkline/test-support';
import { startCommand } from '../../../../apps/cli/src/in-process.js';
import { PLAIN_MODULE, scratchFiles } from '../../../wire/authentication-fixture.js';

const WAIT_MS = 30_000;
const Model = limit('model', { perMs: 60_000, runs: 3_000 });

const file = scratchFiles();
const buses: Bus[] = [];
let broker: Awaited<ReturnType<typeof startTestBroker>>;
let address: string;

beforeAll(async () => {
  const config = {
    listeners: 'SASL_PLAINTEXT://127.0.0.1:0',
    'sasl.enabled.mechanisms': 'PLAIN',
    'listener.name.sasl_plaintext.plain.sasl.jaas.config': `${PLAIN_MODULE} user_admin="pw" user_app="pw";`,
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:admin',
  };
  broker = await startTestBroker({ network: new NodeNetwork(), clock: nodeClock, config });
  address = `127.0.0.1:${broker.broker.addresses[0]!.advertised.port}`;
});
afterEach(() => Promise.all(buses.splice(0).map((bus) => bus.close())));
afterAll(() => broker.stop());

const connect = () => kafka({ brokers: [address], sasl: { mechanism: 'PLAIN', username: 'app', password: 'pw' } });

function createBus(engine = connect()): Bus {
  buses.push(new Bus({ service: 'app', engine, clock: nodeClock, random: nodeRandom }));
  return buses.at(-1)!;
}

async function applyPlan(bus: Bus): Promise<void> {
  const login = 'security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username=admin\nsasl.password=pw';
  const plan = file('plan.json', JSON.stringify(bus.plan({ brokerType: 'trunkline' })));
  const connection = ['--brokers', address, '--command-config', file('admin', login)];
  const { result } = startCommand(['apply', plan, '--principal', 'User:app', '--optional', '--yes', ...connection]);
  expect(await result).toMatchObject({ code: 0 });
}

it('keeps jobs waiting under the rights of a plan without the limit, and runs them under the new plan', async () => {
  const Embed = queue('embed', json<string>());
  const [earlier, bus] = [createBus(), createBus()];
  const runs: unknown[] = [];
  earlier.work(Embed, () => {});
  earlier.declare([Embed]);
  bus.work(Embed, (page, { attempt }) => void runs.push({ page, attempt }), { rate: { limit: Model } });
  await applyPlan(earlier);
  await bus.start();
  await bus.enqueue(Embed, 'first');

  await until('health names the group', () => JSON.stringify(bus.health()).includes('trunkline.limit.model'), WAIT_MS);
  expect({ status: bus.health().status, runs }).toEqual({ status: 'down', runs: [] });

  await applyPlan(bus);
  await until('the job has run', () => runs.length > 0, WAIT_MS);
  expect(runs).toEqual([{ page: 'first', attempt: 1 }]);
}, 90_000);

it('reads and ends a hold only under a plan that manages the limit', async () => {
  const [Crm, engine] = [limit('crm'), connect()];
  const bus = createBus(engine);
  await bus.start();
  await expect(bus.hold(Crm).untilMs()).rejects.toMatchObject({
    code: 'ENGINE_REFUSED',
    message: expect.stringContaining('trunkline.limit.crm'),
  });

  const planned = createBus();
  planned.declare({ manages: [Crm] });
  await applyPlan(planned);
  await until('the right applies', async () => (await bus.hold(Crm).untilMs()) === undefined, WAIT_MS);
  const { spend } = engine.capabilities.rates!;
  await spend({ group: 'trunkline.limit.crm', name: 'paid/', mode: 'hold', spendMs: 3_600_000, slackMs: 0 });
  expect(await bus.hold(Crm).end()).toBe(true);
}, 90_000);
