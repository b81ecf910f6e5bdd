import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { MemoryEngine } from '@trunkline/engine-memory';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { RecordingLogger } from '@trunkline/testing';
import { Bus } from '../../bus.js';
import { text } from '../contracts/codec.js';
import { call, queue, topic } from '../contracts/contract.js';

const Mail = queue('mail', text());
const Orders = topic('orders', text());
const Versions = call('versions', { request: text(), reply: text(), broadcast: true });

let bus: Bus;
let logger: RecordingLogger;

beforeEach(async () => {
  logger = new RecordingLogger();
  bus = new Bus({ service: 'shop', engine: new MemoryEngine(), clock: nodeClock, random: nodeRandom, logger });
  bus.respond(Versions, () => '1');
  await bus.start();
});
afterEach(() => bus.close());

it('logs each unknown option of a queue once, with the name to use', async () => {
  const shared = { delay: 86_400_000, jobId: '7', colour: 'red' };
  await bus.enqueue(Mail, 'first', { ...shared, key: '7' });
  await bus.enqueue(Mail, 'second', { ...shared, key: '7' });
  expect(logger.messages('warn')).toEqual([
    'enqueue mail: the option "delay" is unknown and ignored; use delayMs',
    'enqueue mail: the option "jobId" is unknown and ignored; use id on a tracked queue, or dedupeId',
    expect.stringMatching(/^enqueue mail: the option "colour" is unknown and ignored; the options are key, headers/),
  ]);
});

it('logs an option that only another kind of send has', async () => {
  const [delayed, limited] = [{ delayMs: 5 }, { timeout: 5 }];
  await bus.publish(Orders, 'order', { ...delayed, key: '7' });
  await bus.request(Versions, 'x', { ...limited, key: '7' });
  expect(logger.messages('warn')).toEqual([
    expect.stringMatching(/^publish orders: the option "delayMs" is unknown and ignored; the options are/),
    'request versions: the option "timeout" is unknown and ignored; use timeoutMs',
  ]);
});

it('logs nothing for known or undefined options', async () => {
  const shared = { delay: undefined };
  await bus.enqueue(Mail, 'job', { ...shared, delayMs: 5, retry: { attempts: 1 }, newFlow: true });
  await bus.gather(Versions, 'x', { replies: 1, timeoutMs: 5_000 });
  expect(logger.messages('warn')).toEqual([]);
});

it('logs each unknown option of a handler, with the name to use', () => {
  const worker = { limiter: { max: 1, duration: 1_000 }, lockDuration: 60_000, timeout: 5 };
  const [subscriber, responder] = [{ groupId: 'mail' }, { retry: { attempts: 2 } }];
  bus.work(Mail, () => {}, { ...worker, concurrency: 2 });
  bus.subscribe(Orders, () => {}, { ...subscriber, concurrency: 2 });
  bus.respond(call('ping', { request: text(), reply: text() }), () => 'pong', { ...responder, concurrency: 2 });
  expect(logger.messages('warn')).toEqual([
    expect.stringMatching(/^work mail: the option "limiter" is unknown and ignored; use rate/),
    expect.stringMatching(/^work mail: the option "lockDuration" is unknown and ignored; use leaseMs/),
    'work mail: the option "timeout" is unknown and ignored; use timeoutMs',
    'subscribe orders: the option "groupId" is unknown and ignored; use group',
    'respond ping: the option "retry" is unknown and ignored; the options are concurrency, timeoutMs, interceptors',
  ]);
});

it('logs nothing for the known options of a handler', () => {
  bus.work(Mail, () => {}, { batch: { size: 2 }, order: 'none', retry: { attempts: 2 } });
  bus.subscribe(Orders, () => {}, { group: 'mail', from: 'latest', breaker: true });
  expect(logger.messages('warn')).toEqual([]);
});
