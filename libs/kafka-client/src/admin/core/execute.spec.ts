import { describe, expect, it } from '@jest/globals';
import { KafkaError, type KafkaErrorName } from '../../error.js';
import { ADMIN_DEFAULTS } from '../admin-options.js';
import type { AdminCall } from './admin-call.js';
import { TOPIC } from './keys.js';
import { execute, executeOne } from './execute.js';
import { toAnyBroker } from './routes.js';

/** A call whose clock advances only while it sleeps. */
function callOf(timeoutMs = 1_000): AdminCall {
  let now = 0;
  const cluster = { image: { brokers: new Map() }, ports: { random: { below: () => 500 } }, refresh: async () => {} };
  const sleep = async (delayMs: number): Promise<void> => void (now += delayMs);
  const call = { scope: { cluster, settings: ADMIN_DEFAULTS }, deadlineMs: timeoutMs, nowMs: () => now, sleep };
  return call as unknown as AdminCall;
}

/** Fails with these codes in order, then returns the number of attempts. */
function failing(...codes: readonly KafkaErrorName[]): () => Promise<number> {
  let attempts = 0;
  return async () => {
    const code = codes[attempts++];
    if (code !== undefined) throw new KafkaError(code, 'as planned');
    return attempts;
  };
}

async function codeOf(call: Promise<unknown>): Promise<string> {
  return await call.then(String, (reason: KafkaError) => reason.code);
}

describe('a single-item call', () => {
  it('is retried if there was no response', async () => {
    expect(await executeOne(callOf(), 'it', toAnyBroker, failing('DISCONNECTED', 'UNREACHABLE'))).toBe(3);
  });

  it('is retried if the target has moved', async () => {
    expect(await executeOne(callOf(), 'it', toAnyBroker, failing('NOT_CONTROLLER'))).toBe(2);
  });

  it('is not retried after a permanent error', async () => {
    const request = failing('INVALID_REQUEST');
    expect(await codeOf(executeOne(callOf(), 'it', toAnyBroker, request))).toBe('INVALID_REQUEST');
    expect(await request()).toBe(2);
  });

  it('is not retried after a retriable code that the plan does not list', async () => {
    expect(await codeOf(executeOne(callOf(), 'it', toAnyBroker, failing('ELECTION_NOT_NEEDED')))).toBe(
      'ELECTION_NOT_NEEDED',
    );
  });

  it('is not retried if it is not idempotent and may have taken effect', async () => {
    for (const uncertain of ['DISCONNECTED', 'TIMED_OUT', 'PROTOCOL_VIOLATION'] as const) {
      const call = executeOne(callOf(), 'it', toAnyBroker, failing(uncertain), { idempotent: false });
      expect(await codeOf(call)).toBe(uncertain);
    }
  });

  it('is retried if it is not idempotent but cannot have taken effect', async () => {
    expect(await executeOne(callOf(), 'it', toAnyBroker, failing('UNREACHABLE'), { idempotent: false })).toBe(2);
  });

  it('stops at its deadline', async () => {
    const always = async (): Promise<never> => {
      throw new KafkaError('UNREACHABLE', 'as planned');
    };
    expect(await codeOf(executeOne(callOf(), 'it', toAnyBroker, always))).toBe('UNREACHABLE');
  });
});

describe('a multi-item call', () => {
  const route = (keys: readonly string[]) =>
    keys.map((key) => ({ target: { kind: 'node', nodeId: Number(key) } as const, keys: [key] }));

  it('fails only the items of an unreachable broker', async () => {
    const outcomes = await execute<string, string>(callOf(), {
      kind: TOPIC,
      keys: ['1', '2'],
      route,
      request: async ({ keys: [key] }, tracker) => {
        if (key === '1') throw new KafkaError('UNREACHABLE', 'as planned');
        tracker.complete('2', 0, null, () => 'two');
      },
    });
    expect(outcomes.value('2')).toBe('two');
    expect(outcomes.get('1')?.error?.code).toBe('UNREACHABLE');
  });

  it('rejects as a whole on MISUSE', async () => {
    const call = execute<string, string>(callOf(), {
      kind: TOPIC,
      keys: ['1', '2'],
      route,
      request: async ({ keys: [key] }, tracker) => {
        if (key === '1') throw new KafkaError('MISUSE', 'as planned');
        tracker.complete('2', 0, null, () => 'two');
      },
    });
    expect(await codeOf(call)).toBe('MISUSE');
  });
});
