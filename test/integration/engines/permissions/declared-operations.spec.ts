import { afterAll, afterEach, beforeAll, expect, it } from '@jest/globals';
import { Bus, every, json, topic } from '@trunkline/bus';
import { kafka } from '@trunkline/engine-kafka';
import { NodeNetwork, nodeClock, nodeRandom } from '@trunkline/platform';
import { RecordingLogger, startTestBroker } from '@trunkline/test-support';
import { startCommand } from '../../../../apps/cli/src/in-process.js';
import { PLAIN_MODULE, scratchFiles } from '../../../wire/authentication-fixture.js';
import { OPERATIONS, handle, queueOf } from './declared-operations.js';

const QUEUES = ['tracked store', 'store', 'tracked log', 'log'];
const CASES = OPERATIONS.flatMap(([name, declarations, needs, run]) =>
  QUEUES.filter((kind) => kind.includes(needs)).flatMap((kind) =>
    declarations.map((keys) => ({ name, keys, kind, run })),
  ),
).map((each, at) => ({ ...each, prefix: `t${at}.` }));
const USERS = ['admin', 'stranger', ...CASES.flatMap(({ prefix }) => [`${prefix}app`, `${prefix}owner`])];
/** The denials that docs/reference/permissions.md calls harmless. */
const HARMLESS = /^Describe .*(\.tl-delays\.keepers|trunkline\.delays|\.schedule|\.tl-(schedules|output|jobs))$/;

const file = scratchFiles();
const audit = new RecordingLogger();
const buses: Bus[] = [];
let broker: Awaited<ReturnType<typeof startTestBroker>>;
let address: string;

beforeAll(async () => {
  const config = {
    listeners: 'SASL_PLAINTEXT://127.0.0.1:0',
    'sasl.enabled.mechanisms': 'PLAIN',
    'listener.name.sasl_plaintext.plain.sasl.jaas.config': `${PLAIN_MODULE} ${USERS.map((user) => `user_${user}="pw"`).join(' ')};`,
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:admin',
  };
  broker = await startTestBroker({ network: new NodeNetwork(), clock: nodeClock, logger: audit, config });
  address = `127.0.0.1:${broker.broker.addresses[0]!.advertised.port}`;
});
afterEach(() => Promise.all(buses.splice(0).map((bus) => bus.close())));
afterAll(() => broker.stop());

async function administer(...args: string[]): Promise<void> {
  const login = 'security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username=admin\nsasl.password=pw';
  const { result } = startCommand([...args, '--yes', '--brokers', address, '--command-config', file('admin', login)]);
  expect(await result).toMatchObject({ code: 0, stderr: expect.not.stringContaining('error') });
}

function busOf(service: string, logger = new RecordingLogger(), jobStore = true): Bus {
  const engine = kafka({
    brokers: [address],
    sasl: { mechanism: 'PLAIN', username: service, password: 'pw' },
    jobStore,
  });
  buses.push(new Bus({ service, engine, logger, clock: nodeClock, random: nodeRandom }));
  return buses.at(-1)!;
}

it.each(CASES)('the plan for $keys suffices to $name ($kind)', async ({ keys, kind, run, prefix }) => {
  const logger = new RecordingLogger();
  const [bus, owner] = ['app', 'owner'].map((name) => busOf(prefix + name, logger, kind.includes('store'))) as [
    Bus,
    Bus,
  ];
  const jobs = queueOf(`${prefix}jobs`, kind);
  const ran: string[] = [];
  bus.declare(Object.fromEntries(keys.split(' and ').map((key) => [key, [jobs]])));
  owner.declare([jobs]);
  owner.schedule('daily', every(86_400_000), () => {});
  owner.work(jobs, (job, message) => {
    ran.push(job);
    return handle(job, message);
  });
  for (const each of [owner, bus]) {
    const plan = each.plan({ brokerType: 'trunkline', peers: keys === 'manages' ? [bus.service] : [] });
    await administer(
      'apply',
      file('plan.json', JSON.stringify(plan)),
      '--principal',
      `User:${each.service}`,
      '--optional',
    );
  }
  await Promise.all([owner.start(), bus.start()]);
  await run({ bus, owner, jobs, ran });

  const warnings = logger.lines.filter(
    (line) => /warn|error/.test(line.level) && !JSON.stringify(line).includes('poison'),
  );
  const denials = audit.lines
    .filter(({ fields }) => fields?.['audit'] === 'denied' && String(fields['principal']).includes(prefix))
    .map(({ fields }) => [fields!['operation'], fields!['resource']].join(' '))
    .filter((denial) => !HARMLESS.test(denial));
  expect({ warnings, denials }).toEqual({ warnings: [], denials: [] });
});

it('tells a missing right on a topic from the missing right to create it', async () => {
  await administer('topics', 'create', 'hidden');
  await administer('acls', 'add', '--principal', 'User:stranger', '--operation', 'write', '--topic', 'absent');
  const bus = busOf('stranger');
  await bus.start();
  await expect(bus.publish(topic('hidden', json()), 1)).rejects.toThrow('access to topic hidden is denied');
  await expect(bus.publish(topic('absent', json()), 1)).rejects.toThrow(/cannot be created.*lacks the right Create/);
});
