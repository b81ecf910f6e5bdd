import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { BusWorld, until } from '@trunkline/test-support';
import type { ClaimCheck } from '../core/messages/claims.js';
import { type Codec, text } from '../core/contracts/codec.js';
import { call } from '../core/contracts/contract.js';

const TIMEOUT_MS = 1_000;
const TICKET = { key: 'reply', bytes: 5, sha256: '0'.repeat(64) };

describe('the deadline of a request with a synchronous handler', () => {
  let harness: BusWorld;
  let release: (() => void) | undefined;
  beforeEach(() => {
    harness = new BusWorld();
    release = undefined;
  });
  afterEach(() => harness.close());

  const held = <T>(value: T): Promise<T> => new Promise((resolve) => (release = () => resolve(value)));

  /** Lets the deadline pass while a step is held, and returns the abort reason of the handler's signal. */
  async function overdue(request: Codec<string>, options: { readonly claims?: ClaimCheck } = {}): Promise<unknown> {
    const Ask = call('ask', { request, reply: text() });
    const [caller, responder] = [harness.bus('caller'), harness.bus('responder', options)];
    let signal: AbortSignal | undefined;
    responder.respond(Ask, (_, message) => {
      signal = message.signal;
      return 'reply';
    });
    await Promise.all([responder.start(), caller.start()]);
    const reply = caller.request(Ask, 'you', { timeoutMs: TIMEOUT_MS }).catch((reason: unknown) => reason);
    await until('the step is held', () => release !== undefined);
    await harness.pass(TIMEOUT_MS);
    release!();
    expect(await reply).toMatchObject({ code: 'TIMED_OUT' });
    return (await until('the handler has run', () => signal)).reason;
  }

  it('applies while the request is being decoded', async () => {
    expect(await overdue({ ...text(), decode: () => held('you') })).toMatchObject({ code: 'TIMED_OUT' });
  });

  it('applies while the reply is being written to the claim store', async () => {
    const claims = { overBytes: 1, put: () => held(TICKET), get: () => Promise.reject(new Error('unexpected read')) };
    expect(await overdue(text(), { claims })).toMatchObject({ code: 'TIMED_OUT' });
  });
});
