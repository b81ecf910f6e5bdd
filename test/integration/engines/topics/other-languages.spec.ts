// Runs the Python of docs/other-languages.md against a real broker, with Trunkline on the other side.
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { Bus, CallFailed, call, json, queue, topic } from '@trunkline/bus';
import { readHistory } from '@trunkline/bus/engine';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { kafka } from '@trunkline/engine-kafka';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { describeUnless, until, whyLeftOut } from '@trunkline/test-support';
import { PythonPage } from './python-page.js';

const WAIT_MS = 60_000;
const KEYS = [...Array.from({ length: 20 }, (_, index) => `key-${index}`), 'Grüße 🚚'];
const Placed = topic('orders.placed', json<string>(), { partitions: 7 });
const Invoices = queue('invoices.send', json<string>());
const Greet = call('greet', { request: json<string>(), reply: json<string>(), timeoutMs: WAIT_MS });
const RESPOND = `
def greet(name):
    report(name)
    if name == 'nobody':
        raise ValueError('no such name')
    return f'{name} from Python'
respond('greet', greet)
`;

describeUnless(whyLeftOut('python3-confluent-kafka'), 'the Python examples', () => {
  let broker: EmbeddedBroker;
  let buses: Bus[];
  let processes: PythonPage[];
  beforeEach(async () => {
    broker = await EmbeddedBroker.start({ memory: true });
    [buses, processes] = [[], []];
  });
  afterEach(async () => {
    for (const each of processes) each.kill();
    await Promise.all(buses.map((bus) => bus.close()));
    await broker.close();
  });

  function python(script: string): PythonPage {
    processes.push(new PythonPage(broker.bootstrap, script));
    return processes.at(-1)!;
  }

  async function startBus(service: string, register: (bus: Bus) => unknown): Promise<Bus> {
    const engine = kafka({ brokers: [broker.bootstrap] });
    const bus = new Bus({ service, engine, clock: nodeClock, random: nodeRandom });
    buses.push(bus);
    register(bus);
    await bus.start();
    return bus;
  }

  function startResponder(runs: string[]): Promise<Bus> {
    return startBus('greeter', (bus) =>
      bus.respond(Greet, (name) => {
        runs.push(name);
        if (name === 'nobody') throw new CallFailed('UNKNOWN', 'no such name');
        return `${name} from Trunkline`;
      }),
    );
  }

  const startCaller = () => startBus('shop', (bus) => bus.declare([Greet]));

  it('publish each key to the partition that Trunkline chooses, and enqueue', async () => {
    const partitions: Record<string, Record<string, number>> = { python: {}, trunkline: {} };
    const jobs: string[] = [];
    const bus = await startBus('shop', (shop) => {
      shop.subscribe(Placed, (sender, { key, partition }) => void (partitions[sender]![key!] = partition));
      shop.work(Invoices, (job) => void jobs.push(job));
    });
    for (const key of KEYS) await bus.publish(Placed, 'trunkline', { key });
    await python(`
for key in ${JSON.stringify(KEYS)}:
    send('orders.placed', 'python', key=key)
    send('invoices.send', key, key='ada')
send('invoices.send', 'without a key')
`).finished();
    const counts = () => Object.values(partitions).map((ofSender) => Object.keys(ofSender).length);
    await until('every event has arrived', () => counts().every((count) => count === KEYS.length), WAIT_MS);
    await until('every job has run', () => jobs.length > KEYS.length, WAIT_MS);
    expect(partitions['python']).toEqual(partitions['trunkline']);
    expect(jobs.filter((job) => job !== 'without a key')).toEqual(KEYS);
  });

  it("subscribe, skip another group's redrive, and continue at the event that failed", async () => {
    const bus = await startBus('shop', (shop) => shop.declare([Placed]));
    await bus.publish(Placed, 'first', { key: 'ada' });
    await python(`write('orders.placed', 'redriven', {'tl-for-group': 'orders.placed.mail'}, key='ada')`).finished();
    await bus.publish(Placed, 'second', { key: 'ada' });
    const failing = python(`subscribe('orders.placed', lambda event: 1 / 0 if event == 'second' else report(event))`);
    await expect(failing.finished()).rejects.toThrow('ZeroDivisionError');
    const restarted = python(`subscribe('orders.placed', report)`);
    await until('an event has arrived', () => restarted.reported.length > 0, WAIT_MS);
    expect([failing.reported, await restarted.stop()]).toEqual([['first'], ['second']]);
  });

  it('call a Trunkline responder', async () => {
    const runs: string[] = [];
    await startResponder(runs);
    const reported = await python(`
create_inbox()
create_inbox()
report(call('greet', 'Zoë', 60))
try:
    call('greet', 'nobody', 60)
except RuntimeError as error:
    report(str(error))
`).finished();
    expect(reported).toEqual(['Zoë from Trunkline', 'UNKNOWN: no such name']);
    expect(runs).toEqual(['Zoë', 'nobody']);
  });

  it('respond to a Trunkline caller alone', async () => {
    const bus = await startCaller();
    const responder = python(RESPOND);
    expect(await python(`create_inbox()\nreport(call('greet', 'first', 60))`).finished()).toEqual([
      'first from Python',
    ]);
    expect(await bus.request(Greet, 'Zoë')).toBe('Zoë from Python');
    const remote = { code: 'HANDLER_FAILED', text: 'no such name' };
    await expect(bus.request(Greet, 'nobody')).rejects.toMatchObject({ remote });
    expect(await responder.stop()).toEqual(['first', 'Zoë', 'nobody']);
  });

  it('respond beside a Trunkline responder and after it, and run no recorded copy', async () => {
    const runs: string[] = [];
    const names: string[] = [];
    const [trunkline, caller] = await Promise.all([startResponder(runs), startCaller()]);
    /** Reaches every partition, and returns who responded. */
    async function greetAll(stage: string): Promise<string[]> {
      const sent = KEYS.map((key) => `${stage} ${key}`);
      names.push(...sent);
      const replies = await Promise.all(sent.map((name, index) => caller.request(Greet, name, { key: KEYS[index]! })));
      return [...new Set(replies.map((reply) => reply.split(' from ')[1]!))];
    }
    const engine = kafka({ brokers: [broker.bootstrap] });
    buses.push(new Bus({ service: 'audit', engine, clock: nodeClock, random: nodeRandom }));
    await buses.at(-1)!.start();
    async function recorded(): Promise<number> {
      const requests: unknown[] = [];
      for await (const request of readHistory({ engine, clock: nodeClock }, Greet.name, {})) requests.push(request);
      return requests.length;
    }

    expect(await greetAll('before')).toEqual(['Trunkline']);
    const responder = python(RESPOND);
    const plainNames = await python(`
create_inbox()
responders = set()
while len(responders) < 2:
    name = str(uuid.uuid4())
    responders.add(call('greet', name, 60).split(' from ')[1])
    report(name)
`).finished();
    names.push(...(plainNames as string[]));
    expect(await greetAll('beside')).toEqual(['Trunkline']);
    await until('every request is in the topic', async () => (await recorded()) >= names.length, WAIT_MS);
    await trunkline.close();
    // These requests follow the copies in each partition, so their replies show that Python has passed the copies.
    expect(await greetAll('after')).toEqual(['Python']);
    expect([...runs, ...((await responder.stop()) as string[])].toSorted()).toEqual(names.toSorted());
  });
});
