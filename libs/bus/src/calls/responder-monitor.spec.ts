import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { BusWorld } from '@trunkline/testing';
import { text } from '../core/codec.js';
import { call } from '../core/contract.js';

const Ask = call('ask', { request: text(), reply: text() });
const Count = call.stream('count', { request: text(), item: text() });

/** Time stands still here: what is refused is refused at once. */
describe('in memory, a call', () => {
  let world: BusWorld;
  beforeEach(() => {
    world = new BusWorld();
  });
  afterEach(() => world.close());

  it('without a responder is refused at once', async () => {
    const caller = world.bus('caller');
    await caller.start();
    await expect(caller.request(Ask, 'you')).rejects.toMatchObject({ code: 'NO_RESPONDER' });
    await expect(caller.requestStream(Count, 'you').next()).rejects.toMatchObject({ code: 'NO_RESPONDER' });
    const responder = world.bus('responder');
    const lane = responder.respond(Ask, (question) => `${question}!`);
    await responder.start();
    await expect(caller.request(Ask, 'you')).resolves.toBe('you!');
    await lane.close(0);
    await expect(caller.request(Ask, 'you')).rejects.toMatchObject({ code: 'NO_RESPONDER' });
  });

  it('is answered by a responder that starts with its caller', async () => {
    const caller = world.bus('caller');
    const starting = caller.start();
    const answer = caller.request(Ask, 'you');
    const responder = world.bus('responder');
    for (let at = 0; at < 30; at++) responder.respond(call(`other.${at}`, { request: text(), reply: text() }), String);
    responder.respond(Ask, (question) => `${question}!`);
    await Promise.all([starting, responder.start()]);
    await expect(answer).resolves.toBe('you!');
  });
});
