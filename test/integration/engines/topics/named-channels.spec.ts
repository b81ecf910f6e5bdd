// The rows of docs/internals/named-channels.md that a broker enforces, each with a user who lacks the right.
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { Bus, type BusOptions, call, json, queue, topic } from '@trunkline/bus';
import { INTERNAL_ID_PREFIX, type OutgoingMessage } from '@trunkline/bus/engine';
import type { AclBinding, ProducerRecord } from '@trunkline/kafka-client';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { type KafkaEngine, kafka } from '@trunkline/engine-kafka';
import { utf8 } from '@trunkline/kernel';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { RecordingLogger, until } from '@trunkline/test-support';
import { AUTHORIZER, plainUsers } from '../../../wire/authorization/fixture.js';

type Headers = Readonly<Record<string, string>>;

const WAIT_MS = 30_000;
const Images = queue('images', json<string>(), { tracked: true });
const Refunds = queue('refunds', json<string>(), { priorities: true });
const Price = call('price', { request: json(), reply: json<number>(), partitions: 1 });
const GRANT = 'grant User:guest Write on the topic refunds';
const opened: { close(): Promise<void> }[] = [];
const ran = { images: [] as string[], refunds: [] as string[] };
let broker: EmbeddedBroker;
let admin: KafkaEngine;
let guestEngine: KafkaEngine;
let guest: Bus;
let worker: Bus;

function engineOf(username: string): KafkaEngine {
  return kafka({ brokers: [broker.bootstrap], sasl: { mechanism: 'PLAIN', username, password: username } });
}

async function started(service: string, engine: KafkaEngine, options: Partial<BusOptions> = {}): Promise<Bus> {
  const ports = { clock: nodeClock, random: nodeRandom, logger: new RecordingLogger() };
  const bus = new Bus({ service, engine, announcements: false, ...ports, ...options });
  opened.push(bus);
  await bus.start();
  return bus;
}

/** Resolves with a function that revokes the rights. */
async function grant(
  user: string,
  operation: AclBinding['operation'],
  names: readonly string[],
  resourceType: AclBinding['resourceType'] = 'topic',
): Promise<() => Promise<unknown>> {
  const entry = { principal: `User:${user}`, host: '*', permission: 'allow', patternType: 'literal' } as const;
  const bindings = names.map((resourceName) => ({ ...entry, operation, resourceType, resourceName }));
  const { acls } = admin.native().admin();
  (await acls.create(bindings)).check();
  return () => acls.delete(bindings);
}

function internal(id: string, settings: object, carried: Headers = {}): Headers {
  const headers = Object.entries({ 'content-type': 'application/json', ce_id: id, ...carried });
  return {
    'tl-job-id': INTERNAL_ID_PREFIX + id,
    'tl-carried': JSON.stringify(settings),
    ...Object.fromEntries(headers.map(([name, value]) => [`tl-carried.${name}`, value])),
  };
}

function seal(channel: string, carried: Headers = {}): Headers {
  const set = nodeRandom.uuid();
  return { ...internal(`seal:${set}`, { channel }, carried), 'tl-set': set };
}

function message(channel: string, headers: Headers, text = 'denied'): OutgoingMessage {
  const encoded = Object.entries(headers).map(([name, value]) => [name, utf8(value)] as const);
  return { channel, partition: 0, value: utf8(JSON.stringify(text)), headers: new Map(encoded) };
}

function record(...headers: readonly Headers[]): ProducerRecord {
  const list = headers.flatMap((each) => Object.entries(each)).map(([key, value]) => ({ key, value: utf8(value) }));
  return { topic: 'images', value: JSON.stringify('x'.repeat(2_000)), headers: list };
}

const hasRun = (jobs: readonly string[], job: string): Promise<unknown> =>
  until(`the job "${job}" has run`, () => jobs.includes(job), WAIT_MS);

beforeAll(async () => {
  const set = {
    ...AUTHORIZER,
    'super.users': 'User:admin;User:ANONYMOUS',
    'sasl.enabled.mechanisms': 'PLAIN',
    'listener.name.sasl_plaintext.plain.sasl.jaas.config': plainUsers(['guest', 'worker', 'reader']),
  };
  broker = await EmbeddedBroker.start({ memory: true, listeners: 'SASL_PLAINTEXT://127.0.0.1:0', set });
  await started('admin', (admin = engineOf('admin')));
  const plain = ['plain', 'plain.high', 'trunkline.delays', 'guest.inbox', 'other.inbox'];
  await admin.ensure(plain.map((channel) => ({ channel, partitions: 1 })));
  for (const type of ['topic', 'group'] as const) await grant('worker', 'all', ['*'], type);
  await grant('guest', 'write', ['images', 'plain', 'price', 'trunkline.delays', 'trunkline.pauses']);
  await grant('guest', 'describe', ['refunds', 'price.control', 'other.inbox']);
  await grant('guest', 'read', ['guest.inbox']);
  await grant('guest', 'write', ['guest'], 'transactional_id');
  worker = await started('worker', engineOf('worker'));
  const handlers = [
    worker.work(Images, (job) => void ran.images.push(job)),
    worker.work(Refunds, (job) => void ran.refunds.push(job)),
    worker.respond(Price, () => 7),
  ];
  await Promise.all(handlers.map((handler) => handler.ready()));
  guest = await started('guest', (guestEngine = engineOf('guest')));
});
afterAll(async () => {
  await Promise.all(opened.map((each) => each.close()));
  await broker.close();
});

describe('a seal', () => {
  it.each(['normal', 'high'] as const)('needs Write on its target when it is sent (priority %s)', async (priority) => {
    const set = guest.jobSet(Images, priority);
    const finalJob = { queue: Refunds, payload: priority, priority };
    const { id } = await guest.enqueue(Images, 'member', { set: set.name, delayMs: 3_600_000 });
    await expect(set.seal(finalJob)).rejects.toMatchObject({
      code: 'ENGINE_REFUSED',
      message: expect.stringContaining(GRANT),
    });
    expect(await set.status()).toMatchObject({ state: 'open' });
    const revoke = await grant('guest', 'write', ['refunds']);
    expect(await set.seal(finalJob)).toBe(true);
    await revoke();
    await guest.job(Images, id).runNow();
    await hasRun(ran.refunds, priority);
  });

  it('names the right if its sender cannot even see the target', async () => {
    const sealing = guest.jobSet(Images, 'hidden').seal({ queue: queue('hidden', json()), payload: 1 });
    await expect(sealing).rejects.toThrow('a seal needs Write on hidden');
  });

  it('does not fail, repeat or reorder the jobs that share its batch', async () => {
    const texts = Array.from({ length: 40 }, (_, at) => `batched ${at}`);
    const messages = texts.map((text, at) => ({
      ...message('images', at % 9 === 4 ? seal('refunds') : {}, text),
      key: utf8('k'),
    }));
    const results = await Promise.allSettled(messages.map((each) => guestEngine.publish([each])));
    const allowed = texts.filter((_, at) => at % 9 !== 4);
    expect(texts.filter((_, at) => results[at]!.status === 'fulfilled')).toEqual(allowed);
    await hasRun(ran.images, allowed.at(-1)!);
    expect(ran.images.filter((text) => texts.includes(text))).toEqual(allowed);
  });

  it.each(['none', 'gzip', 'zstd'] as const)(
    'of a plain producer is checked with compression %s',
    async (compression) => {
      const producer = guestEngine.native().producer({ compression });
      await expect(producer.send(record(seal('refunds')))).rejects.toThrow(GRANT);
      await expect(producer.send(record(seal('images'), seal('refunds')))).rejects.toThrow(GRANT);
      await producer.send(record(seal('images')));
    },
  );

  it('is checked in a transaction and in a deduplicated send', async () => {
    const producer = guestEngine.native().producer({ transactionalId: 'guest' });
    await producer.initTransactions();
    await expect(producer.transaction(() => producer.send(record(seal('refunds'))))).rejects.toThrow(GRANT);
    const dedupe = { id: 'a', windowMs: 1_000 };
    await expect(guestEngine.publish([{ ...message('images', seal('refunds')), dedupe }])).rejects.toThrow(GRANT);
  });

  it.each([
    ['in a topic that is not a queue yet', 'plain', seal('refunds'), GRANT],
    [
      'for the urgent jobs of a log-based queue',
      'images',
      seal('plain.high', { ce_type: 'plain' }),
      'topic plain.high',
    ],
    ['inside a seal', 'images', seal('images', seal('refunds')), 'cannot carry another one'],
    ['inside a schedule', 'images', internal('schedule:a', { channel: 'images' }, seal('refunds')), 'cannot carry'],
    ['by way of the shared delay log', 'images', seal('trunkline.delays', { 'tl-delay-for': 'refunds' }), GRANT],
  ])('is checked %s', async (_case, channel, headers, error) => {
    await expect(guestEngine.publish([message(channel, headers)])).rejects.toThrow(error);
  });

  it('becomes an ordinary job if a relay sends it', async () => {
    await worker.prepared.send([{ message: message('images', seal('refunds'), 'relayed') }]);
    await hasRun(ran.images, 'relayed');
    expect(ran.refunds).not.toContain('relayed');
  });
});

it('a stored schedule runs on its own queue, whichever it names', async () => {
  const headers = internal('schedule:b', { channel: 'refunds', recurrence: { everyMs: 31_536_000_000 } });
  await guestEngine.publish([message('images', headers, 'scheduled')]);
  await hasRun(ran.images, 'scheduled');
  await worker.schedules(Images).runNow('b');
  await until('it has run again', () => ran.images.filter((job) => job === 'scheduled').length === 2, WAIT_MS);
  expect(ran.refunds).not.toContain('scheduled');
});

it('the shared delay log takes only the jobs that their sender could enqueue, except from its forwarders', async () => {
  const delay = (target: string): Promise<void> =>
    guestEngine.publish([message('trunkline.delays', { 'tl-delay-for': target })]);
  await expect(delay('refunds')).rejects.toThrow(GRANT);
  await delay('images');
  const revoke = await grant('guest', 'read', ['trunkline.delays.keepers'], 'group');
  await delay('refunds');
  await revoke();
});

it("a queue's own delay log is forwarded only to that queue", async () => {
  const Mail = queue('mail', json<string>(), { sharing: 'partitions', partitions: 1 });
  const sent: string[] = [];
  await worker.work(Mail, (job) => void sent.push(job)).ready();
  await worker.enqueue(Mail, 'creates the log', { delayMs: 3_600_000 });
  await grant('guest', 'write', ['mail.tl-delays']);
  const due = (target: string): OutgoingMessage =>
    message('mail.tl-delays', { 'tl-delay-for': target, 'tl-not-before': '1' }, 'delayed');
  await guestEngine.publish([due('refunds'), due('mail')]);
  await hasRun(sent, 'delayed');
  await worker.enqueue(Refunds, 'afterwards');
  await hasRun(ran.refunds, 'afterwards');
  expect(ran.refunds).not.toContain('delayed');
});

describe('a reply address', () => {
  const READ = 'grant User:guest Read on the topic other.inbox';

  it.each(['price', 'trunkline.pauses'])('in %s must be an inbox that its sender may read', async (channel) => {
    const send = (inbox: string): Promise<void> =>
      guestEngine.publish([{ ...message(channel, { 'tl-reply-to': `${inbox}:0` }), key: utf8('k') }]);
    await expect(send('other.inbox')).rejects.toThrow(READ);
    await send('guest.inbox');
  });

  it('is checked in a routed request', async () => {
    const other = await started('other', engineOf('guest'));
    await expect(other.request(Price, null)).rejects.toThrow(READ);
    expect(await guest.request(Price, null)).toBe(7);
  });
});

it('a reader cannot move a topic to the job store', async () => {
  await worker.publish(topic('events', json()), 1);
  await grant('reader', 'read', ['events']);
  await grant('reader', 'read', ['events.workers'], 'group');
  const engine = engineOf('reader');
  await started('reader', engine);
  const moves = engine.capabilities.jobs!.moves;
  const advice = 'grant User:reader Write on the topic events';
  await expect(moves.hold('events', 'a', 60_000)).rejects.toThrow(advice);
  await expect(moves.take('events', 'a')).rejects.toThrow(advice);
  expect(await moves.stageOf('events')).toBe('log');
  await grant('reader', 'write', ['events']);
  expect(await moves.hold('events', 'a', 1)).toBe(true);
});
