import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { BusWorld } from '@trunkline/testing';
import { text } from '../core/codec.js';
import { call } from '../core/contract.js';

const Ask = call('ask', { request: text(), reply: text() });
const Count = call.stream('count', { request: text(), item: text() });

/** The clock never advances here, so each rejection is immediate. */
describe('a call on the memory engine', () => {
  let harness: BusWorld;
  beforeEach(() => {
    harness = new BusWorld();
  });
  afterEach(() => harness.close());

  it('is rejected immediately if it has no responder', async () => {
    const caller = harness.bus('caller');
    await caller.start();
    await expect(caller.request(Ask, 'you')).rejects.toMatchObject({ code: 'NO_RESPONDER' });
    await expect(caller.requestStream(Count, 'you').next()).rejects.toMatchObject({ code: 'NO_RESPONDER' });
    const responder = harness.bus('responder');
    const handler = responder.respond(Ask, (request) => `${request}!`);
    await responder.start();
    await expect(caller.request(Ask, 'you')).resolves.toBe('you!');
    await handler.close(0);
    await expect(caller.request(Ask, 'you')).rejects.toMatchObject({ code: 'NO_RESPONDER' });
  });

  it('reaches a responder that starts together with its caller', async () => {
    const caller = harness.bus('caller');
    const starting = caller.start();
    const reply = caller.request(Ask, 'you');
    const responder = harness.bus('responder');
    for (let at = 0; at < 30; at++) responder.respond(call(`other.${at}`, { request: text(), reply: text() }), String);
    responder.respond(Ask, (request) => `${request}!`);
    await Promise.all([starting, responder.start()]);
    await expect(reply).resolves.toBe('you!');
  });
});
