import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { BusWorld } from '@trunkline/test-support';
import { z } from 'zod';
import { json, schema } from '../core/contracts/codec.js';
import { call, queue, topic } from '../core/contracts/contract.js';

let harness: BusWorld;
beforeEach(() => void (harness = new BusWorld()));
afterEach(() => harness.close());

it.each([false, true])('calls distinguish undefined from null (validateOnSend: %p)', async (validateOnSend) => {
  const bus = harness.bus('shop', { validateOnSend });
  const Echo = call('echo', { request: json<null | undefined>(), reply: json<null | undefined>() });
  const Cancel = call('cancel', { request: json<number>(), reply: schema(z.void()) });
  const Scan = call.stream('scan', { request: json<void>(), item: json<void>() });
  const Store = call.upload('store', { request: json<void>(), part: json<number>(), reply: json<void>() });
  bus.respond(Echo, (value) => value);
  bus.respond(Cancel, () => {});
  bus.respondStream(Scan, () => [undefined]);
  bus.respondUpload(Store, () => {});
  await bus.start();
  expect(await bus.request(Echo, undefined)).toBeUndefined();
  expect(await bus.request(Echo, null)).toBeNull();
  expect(await bus.request(Cancel, 7)).toBeUndefined();
  expect(await bus.requestStream(Scan, undefined).next()).toEqual({ done: false, value: undefined });
  expect(await bus.upload(Store, undefined, [])).toBeUndefined();
});

it('a reader that does not know the marker gets JSON null', async () => {
  const [responder, caller] = [harness.bus('shop'), harness.bus('front')];
  const unaware = { ...json<unknown>(), decodeUndefined: undefined };
  responder.respond(call('cancel', { request: json<number>(), reply: json<void>() }), () => {});
  await Promise.all([responder.start(), caller.start()]);
  const Cancel = call('cancel', { request: json<number>(), reply: unaware });
  expect(await caller.request(Cancel, 7)).toBeNull();
});

it('events and jobs still need a payload', async () => {
  const bus = harness.bus();
  await bus.start();
  await expect(bus.publish(topic('events', json()), undefined)).rejects.toThrow('[ENCODE_FAILED]');
  await expect(bus.enqueue(queue('jobs', json()), undefined)).rejects.toThrow('[ENCODE_FAILED]');
});
