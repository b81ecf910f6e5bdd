import { describe, expect, it } from '@jest/globals';
import { ApiError } from '@trunkline/kernel';
import { Metadata } from '@trunkline/kafka-protocol';
import { KafkaError } from '../../error.js';
import { ADMIN_DEFAULTS, type CallOptions } from '../admin-options.js';
import { AdminCall } from './admin-call.js';
import { ANY_BROKER } from './routes.js';

/** A cluster that responds immediately, with a manual clock. */
function harness(respond: () => Promise<unknown> = async () => 'a response') {
  const clock = { now: 0, monotonicMs: () => clock.now };
  const closing = new AbortController();
  const timesMs: number[] = [];
  const send = (_target: unknown, _api: unknown, _body: unknown, { timeoutMs }: { timeoutMs: number }) => {
    timesMs.push(timeoutMs);
    return respond();
  };
  const cluster = { ports: { clock }, request: send, after: () => ({ cancel: () => {} }) };
  const scope = { cluster, settings: ADMIN_DEFAULTS, connectionName: 'admin', closing: closing.signal };
  const call = (options: CallOptions) => new AdminCall(scope as never, options);
  return { clock, closing, timesMs, call };
}

const send = (call: AdminCall): Promise<string> =>
  call.request(ANY_BROKER, Metadata, { topics: [] }).then(String, (reason: KafkaError) => reason.code);

describe('AdminCall', () => {
  it('caps the request timeout at the time that is left, in whole milliseconds', async () => {
    const { clock, timesMs, call } = harness();
    const created = call({ timeoutMs: 40_000 });
    await send(created);
    clock.now = 39_000.25;
    await send(created);
    expect(timesMs).toEqual([30_000, 1_000]);
  });

  it('sends no request after its deadline', async () => {
    const { clock, timesMs, call } = harness();
    const created = call({ timeoutMs: 100 });
    clock.now = 100;
    expect(await send(created)).toBe('TIMED_OUT');
    expect(timesMs).toEqual([]);
  });

  it('reports a request that cannot be encoded as MISUSE', async () => {
    const { call } = harness(async () => {
      throw new ApiError('MALFORMED', 'an int32, not 1.5');
    });
    expect(await send(call({}))).toBe('MISUSE');
  });

  it('reports a field that the version lacks as UNSUPPORTED_BROKER', async () => {
    const { call } = harness(async () => {
      throw new ApiError('UNSUPPORTED_VERSION', 'it is not supported in version 0');
    });
    expect(await send(call({}))).toBe('UNSUPPORTED_BROKER');
  });

  it('rejects with CLOSED if the admin closes during a request', async () => {
    const { closing, call } = harness(async () => {
      closing.abort();
      throw new KafkaError('DISCONNECTED', 'the connection was closed');
    });
    expect(await send(call({}))).toBe('CLOSED');
  });

  it('stops sleeping when the admin closes', async () => {
    const { closing, call } = harness();
    const sleeping = call({}).sleep(60_000);
    closing.abort();
    await expect(sleeping).rejects.toThrow('[CLOSED]');
  });

  it('stops sleeping when its signal is aborted', async () => {
    const stop = new AbortController();
    const sleeping = harness().call({ signal: stop.signal }).sleep(60_000);
    stop.abort();
    await expect(sleeping).rejects.toThrow('[ABORTED]');
  });
});
