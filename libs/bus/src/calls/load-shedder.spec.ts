import { expect, it } from '@jest/globals';
import { utf8 } from '@trunkline/kernel';
import type { Delivery } from '../core/engine.js';
import { HEADER } from '../core/messages/headers.js';
import { DeliveredMessage } from '../core/messages/message.js';
import { LoadShedder } from './load-shedder.js';

interface Case {
  readonly runMs?: number;
  readonly idleMs?: number;
  readonly waitedMs: number;
  readonly header?: string;
  readonly delivery?: Partial<Delivery>;
}

/** The fate of a request with a timeout of 2 s, in a responder that has had two runs. */
async function fateOf({ runMs = 500, idleMs = 0, waitedMs, header, delivery }: Case): Promise<string> {
  let nowMs = 1_000_000;
  const shedder = new LoadShedder({ nowMs: () => nowMs, monotonicMs: () => nowMs });
  for (let run = 0; run < 2; run++) await shedder.measure(async () => (nowMs += runMs));
  nowMs += idleMs;
  const timestampMs = nowMs - waitedMs;
  const headers = new Map<string, Uint8Array>([[HEADER.deadline, utf8(`${timestampMs + 2_000}`)]]);
  if (header !== undefined) headers.set(header, new Uint8Array(0));
  const record = { channel: 'ask', partition: 0, offset: 0, key: null, value: null, headers, timestampMs, attempt: 1 };
  const message = new DeliveredMessage({ ...record, ...delivery });
  const frame = shedder.reject({ id: 'a', idBytes: utf8('a'), to: { channel: 'inbox', partition: 0 }, message });
  if (frame === undefined) return 'runs';
  return frame.headers.has(HEADER.refused) ? 'is refused' : 'fails';
}

it.each<[string, string, Case]>([
  ['can still finish', 'runs', { waitedMs: 1_200 }],
  ['has waited too long', 'is refused', { waitedMs: 1_400 }],
  ['has not waited, although runs are slower than its timeout', 'runs', { runMs: 3_000, waitedMs: 50 }],
  ['only looks old, because the responder was idle', 'runs', { idleMs: 5_000, waitedMs: 1_400 }],
  ['is late for its second attempt', 'fails', { waitedMs: 1_400, delivery: { attempt: 2 } }],
  ['is late and may have run in a crashed owner', 'fails', { waitedMs: 1_400, delivery: { isInherited: true } }],
  ['is late and was requeued', 'fails', { waitedMs: 1_400, header: HEADER.requeued }],
])('a request that %s %s', async (_, fate, given) => {
  expect(await fateOf(given)).toBe(fate);
});
