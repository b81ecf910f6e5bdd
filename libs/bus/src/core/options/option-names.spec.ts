import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { MemoryEngine } from '@trunkline/engine-memory';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { Bus } from '../../bus.js';
import { text } from '../contracts/codec.js';
import { call, queue, topic } from '../contracts/contract.js';
import { every } from '../../queues/schedules/recurrence.js';
import { topicPattern } from '../../topics/topic-pattern.js';

const Mail = queue('mail', text());
const Orders = topic('orders', text());
const Versions = call('versions', { request: text(), reply: text(), broadcast: true });
const Rows = call.stream('rows', { request: text(), item: text() });
const Import = call.upload('import', { request: text(), part: text(), reply: text() });
const ignore = () => {};

let bus: Bus;

beforeEach(async () => {
  bus = new Bus({ service: 'shop', engine: new MemoryEngine(), clock: nodeClock, random: nodeRandom });
  bus.respond(Versions, () => '1');
  await bus.start();
});
afterEach(() => bus.close());

it.each<[object, string]>([
  [{ delay: 86_400_000 }, 'enqueue mail has no option "delay"; use delayMs'],
  [{ jobId: '7' }, 'enqueue mail has no option "jobId"; use id on a tracked queue, or dedupeId with dedupeMs'],
  [{ colour: 'red' }, 'enqueue mail has no option "colour"; use key, headers, '],
  [{ constructor: 'red' }, 'enqueue mail has no option "constructor"'],
])('rejects a job with %j each time, and stores nothing', async (options, message) => {
  for (const job of ['first', 'second'])
    await expect(bus.enqueue(Mail, job, options)).rejects.toThrow(`[MISUSE] ${message}`);
  await expect(bus.prepared.create(Mail, 'for an outbox', options)).rejects.toThrow(message);
  expect(await bus.backlog(Mail)).toMatchObject({ jobs: 0 });
});

it('rejects an option that only another kind of send has', async () => {
  const delayed: object = { delayMs: 5 };
  await expect(bus.publish(Orders, 'order', delayed)).rejects.toThrow('publish orders has no option "delayMs"');
  await expect(bus.request(Versions, 'x', delayed)).rejects.toThrow('request versions has no option "delayMs"');
  await expect(bus.gather(Versions, 'x', delayed)).rejects.toThrow('request versions has no option "delayMs"');
  await expect(bus.upload(Import, 'x', [], delayed)).rejects.toThrow('upload import has no option "delayMs"');
  const read = async () => await Array.fromAsync(bus.requestStream(Rows, 'x', delayed));
  await expect(read()).rejects.toThrow('requestStream rows has no option "delayMs"');
});

it('rejects a delay or a key that is passed in place of the options', async () => {
  await expect(bus.enqueue(Mail, 'job', 5_000 as never)).rejects.toThrow('the options must be an object, got number');
  await expect(bus.publish(Orders, 'order', 'key' as never)).rejects.toThrow('must be an object, got string');
  expect(await bus.backlog(Mail)).toMatchObject({ jobs: 0 });
});

it.each([null, false])('rejects %s in place of an option that is an object', async (value) => {
  const rejection = (name) => `${name} must be an object or undefined, got ${value === null ? 'null' : 'boolean'}`;
  for (const name of ['batch', 'idempotent', ...(value === null ? [] : ['rate'])]) {
    expect(() => bus.work(Mail, ignore, { [name]: value })).toThrow(`[MISUSE] work mail: ${rejection(name)}`);
    expect(() => bus.subscribe(Orders, ignore, { [name]: value })).toThrow(rejection(name));
  }
  for (const name of ['claims', 'clock', 'random'])
    expect(() => new Bus({ service: 'shop', engine: new MemoryEngine(), [name]: value })).toThrow(rejection(name));
});

it.each([false, ignore])('rejects %p in place of a list of interceptors', (value) => {
  const rejection = (name) => `${name} must be an array or undefined, got ${typeof value}`;
  const options: object = { interceptors: value };
  expect(() => bus.work(Mail, ignore, options)).toThrow(`[MISUSE] work mail: ${rejection('interceptors')}`);
  expect(() => bus.respond(Rows, async function* () {}, options)).toThrow(rejection('interceptors'));
  for (const name of ['interceptors', 'sendInterceptors'])
    expect(() => new Bus({ service: 'shop', engine: new MemoryEngine(), [name]: value })).toThrow(rejection(name));
});

it('accepts a kind whose rate is null beside one without a rate', async () => {
  const [Welcome, Receipt] = [Mail.jobKind('welcome', text()), Mail.jobKind('receipt', text())];
  const ran = Promise.withResolvers<string>();
  bus.work(Welcome, ignore);
  bus.work(Receipt, ran.resolve, { rate: null } as object);
  await bus.enqueue(Receipt, 'job');
  expect(await ran.promise).toBe('job');
});

it('runs a handler whose rate is null without a limit', async () => {
  const ran = Promise.withResolvers<string>();
  bus.work(Mail, ran.resolve, { rate: null } as object);
  await bus.enqueue(Mail, 'job');
  expect(await ran.promise).toBe('job');
});

it.each([null, false, new Error('failed'), { headers: {} }])(
  'rejects %s as the cause of a send, and stores nothing',
  async (cause) => {
    await expect(bus.enqueue(Mail, 'job', { cause } as never)).rejects.toThrow(
      '[MISUSE] enqueue mail: cause must be a received message or undefined',
    );
    expect(await bus.backlog(Mail)).toMatchObject({ jobs: 0 });
  },
);

it('accepts known options, and unknown ones that are undefined', async () => {
  const shared = { delay: undefined };
  await bus.enqueue(Mail, 'job', { ...shared, retry: { attempts: 1 }, newFlow: true });
  expect((await bus.gather(Versions, 'x', { replies: 1, timeoutMs: 5_000 })).replies).toEqual(['1']);
  expect(await bus.backlog(Mail)).toMatchObject({ jobs: 1 });
});

it.each<[object, string]>([
  [{ limiter: { max: 1 } }, 'work mail has no option "limiter"; use rate'],
  [{ lockDuration: 60_000 }, 'work mail has no option "lockDuration"; use leaseMs'],
  [{ timeout: 5 }, 'work mail has no option "timeout"; use timeoutMs'],
  [{ retry: { maxAttempts: 3 } }, 'work mail: retry has no option "maxAttempts"; use attempts, backoff or never'],
  [{ retry: 3 }, 'work mail: retry must be an object such as { attempts: 3 }'],
  [{ rate: { count: 1, perMs: 10, Global: true } }, 'work mail: rate has no option "Global"; use global'],
  [{ batch: { size: 2, wait: 10 } }, 'work mail: batch has no option "wait"; use waitMs'],
])('does not register a worker with %j', (options, message) => {
  expect(() => bus.work(Mail, ignore, options)).toThrow(message);
  expect(bus.health().lanes.map(({ name }) => name)).toEqual(['respond versions']);
});

it('does not register another kind of handler with an unknown option', () => {
  const options: object = { groupId: 'mail' };
  expect(() => bus.subscribe(Orders, ignore, options)).toThrow('subscribe orders has no option "groupId"; use group');
  expect(() => bus.subscribe(topicPattern(/^o/, text()), ignore, options)).toThrow('subscribe /^o/ has no option');
  expect(() => bus.respondStream(Rows, () => [], options)).toThrow('use concurrency, timeoutMs or interceptors');
  expect(() => bus.schedule('daily', every(86_400_000), ignore, options)).toThrow('schedule daily has no option');
  expect(() => bus.table(Orders, options)).toThrow('table orders has no option "groupId"; use maxKeys');
  expect(bus.health().lanes.map(({ name }) => name)).toEqual(['respond versions']);
});

it('rejects an unknown option where a contract is defined', () => {
  const options: object = { timeout: 5 };
  const codecs = { request: text(), reply: text(), item: text(), part: text() };
  expect(() => topic('orders', text(), options)).toThrow('topic orders has no option "timeout"');
  expect(() => topicPattern(/^o/, text(), options)).toThrow('topicPattern /^o/ has no option "timeout"');
  expect(() => queue('mail', text(), options)).toThrow('queue mail has no option "timeout"; use timeoutMs');
  expect(() => queue('mail', text(), { retry: options })).toThrow('queue mail: retry has no option "timeout"');
  expect(() => Mail.jobKind('digest', text(), { retry: options })).toThrow('kind "digest": retry has no option');
  for (const define of [call, call.stream, call.upload])
    expect(() => define('price', { ...codecs, ...options })).toThrow('price has no option "timeout"; use timeoutMs');
});
