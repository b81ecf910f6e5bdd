import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { BusWorld, until } from '@trunkline/testing';
import type { ClaimCheck } from '../core/claims.js';
import { type Codec, text } from '../core/codec.js';
import { call } from '../core/contract.js';

const TIMEOUT_MS = 1_000;
const TICKET = { key: 'reply', bytes: 5, sha256: '0'.repeat(64) };

describe('the deadline of a request whose handler never waits', () => {
  let world: BusWorld;
  let goOn: (() => void) | undefined;
  beforeEach(() => {
    world = new BusWorld();
    goOn = undefined;
  });
  afterEach(() => world.close());

  const held = <T>(value: T): Promise<T> => new Promise((resolve) => (goOn = () => resolve(value)));

  /** Lets the deadline pass while something is held; gives what the handler's signal says afterwards. */
  async function overdue(request: Codec<string>, options: { readonly claims?: ClaimCheck } = {}): Promise<unknown> {
    const Ask = call('ask', { request, reply: text() });
    const [caller, responder] = [world.bus('caller'), world.bus('responder', options)];
    let signal: AbortSignal | undefined;
    responder.respond(Ask, (_, message) => {
      signal = message.signal;
      return 'reply';
    });
    await Promise.all([responder.start(), caller.start()]);
    const asked = caller.request(Ask, 'you', { timeoutMs: TIMEOUT_MS }).catch((reason: unknown) => reason);
    await until('it is held', () => goOn !== undefined);
    await world.pass(TIMEOUT_MS);
    goOn!();
    expect(await asked).toMatchObject({ code: 'TIMED_OUT' });
    return (await until('it was handled', () => signal)).reason;
  }

  it('counts while the request is decoded', async () => {
    expect(await overdue({ ...text(), decode: () => held('you') })).toMatchObject({ code: 'TIMED_OUT' });
  });

  it('counts while the reply is put into a store', async () => {
    const claims = { overBytes: 1, put: () => held(TICKET), get: () => Promise.reject(new Error('nobody reads it')) };
    expect(await overdue(text(), { claims })).toMatchObject({ code: 'TIMED_OUT' });
  });
});
