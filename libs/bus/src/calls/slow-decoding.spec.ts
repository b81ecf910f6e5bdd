import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { BusWorld } from '@trunkline/test-support';
import type { Bus } from '../bus.js';
import { text } from '../core/contracts/codec.js';
import { call } from '../core/contracts/contract.js';
import type { RequestOptions } from '../core/options/send-options.js';

let world: BusWorld;
let bus: Bus;
let respondMs: number;
let decodeMs: number;

const after = (ms: number) => new Promise<void>((resolve) => world.clock.after(ms, resolve));
const slow = { ...text(), decode: (bytes: Uint8Array) => after(decodeMs).then(() => text().decode(bytes)) };
const respond = () => after(respondMs).then(() => 'pong');

const Ping = call('ping', { request: text(), reply: slow });
const Versions = call('versions', { request: text(), reply: slow, broadcast: true });
const Rows = call.stream('rows', { request: text(), item: slow });
const Import = call.upload('import', { request: text(), part: text(), reply: slow });

const CALLS = {
  request: (options: RequestOptions) => bus.request(Ping, '', options),
  gather: async (options: RequestOptions) => (await bus.gather(Versions, '', { ...options, replies: 1 })).replies[0],
  requestStream: async (options: RequestOptions) => (await bus.requestStream(Rows, '', options).next()).value,
  upload: (options: RequestOptions) => bus.upload(Import, '', [], options),
};

function observe(promise: Promise<unknown>) {
  const outcome: { value?: unknown; error?: string } = {};
  promise.then(
    (value) => (outcome.value = value),
    (error: Error) => (outcome.error = error.message),
  );
  return outcome;
}

beforeEach(async () => {
  [world, respondMs, decodeMs] = [new BusWorld(), 0, 60_000];
  bus = world.bus();
  bus.respond(Ping, respond);
  bus.respond(Versions, respond);
  bus.respondUpload(Import, respond);
  bus.respondStream(Rows, async function* () {
    yield await respond();
    yield 'second';
  });
  await bus.start();
});
afterEach(() => world.close());

describe.each(Object.entries(CALLS))('%s', (method, start) => {
  it('times out while its reply is being decoded', async () => {
    respondMs = 300;
    const outcome = observe(start({ timeoutMs: 500 }));
    // The timeout of an upload limits the time without progress, and a reply is progress.
    await world.pass(method === 'upload' ? 790 : 490);
    expect(outcome).toEqual({});
    await world.pass(20);
    expect(outcome.error).toMatch(/TIMED_OUT.*could not be decoded within 500 ms/);
  });

  it('is aborted while its reply is being decoded', async () => {
    const controller = new AbortController();
    const outcome = observe(start({ timeoutMs: 500, signal: controller.signal }));
    await world.pass(100);
    controller.abort();
    await world.pass(1);
    expect(outcome.error).toContain('[ABORTED]');
  });

  it('resolves with a reply that is decoded in time', async () => {
    [respondMs, decodeMs] = [200, 200];
    const outcome = observe(start({ timeoutMs: 500 }));
    await world.pass(1_000);
    expect(outcome).toEqual({ value: 'pong' });
  });
});

it('gather without a number of replies rejects at its timeout if a reply is not decoded', async () => {
  const outcome = observe(bus.gather(Versions, '', { timeoutMs: 500 }));
  await world.pass(510);
  expect(outcome.error).toContain('could not be decoded within 500 ms');
});

it('gather keeps the decoded replies if another arrives just before its timeout', async () => {
  [respondMs, decodeMs] = [490, 20];
  const other = world.bus();
  other.respond(Versions, () => 'early');
  await other.start();
  const outcome = observe(bus.gather(Versions, '', { timeoutMs: 500 }));
  await world.pass(505);
  const expected = { value: { replies: ['early'], failures: [{ remoteCode: 'TIMED_OUT' }] } };
  expect(outcome).toMatchObject(expected);
  await world.pass(100); // The result does not change when the late reply has been decoded.
  expect(outcome).toMatchObject(expected);
});

it('a buffered item of a finished stream gets a timeout of its own', async () => {
  decodeMs = 400;
  const items = bus.requestStream(Rows, '', { timeoutMs: 500 });
  const first = observe(items.next());
  await world.pass(2_000);
  expect(first).toEqual({ value: { done: false, value: 'pong' } });
  decodeMs = 60_000;
  const second = observe(items.next());
  await world.pass(490);
  expect(second).toEqual({});
  await world.pass(20);
  expect(second.error).toContain('could not be decoded within 500 ms');
  expect(await items.next()).toEqual({ done: true, value: undefined });
});
