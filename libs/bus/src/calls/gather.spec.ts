import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { MemoryEngine } from '@trunkline/engine-memory';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { until } from '@trunkline/test-support';
import { Bus } from '../bus.js';
import { json, text } from '../core/contracts/codec.js';
import { call } from '../core/contracts/contract.js';

const HOUR = { timeoutMs: 3_600_000 };
const Echo = call('echo', { request: text(), reply: { ...json<number>(), encode: text().encode }, broadcast: true });

let bus: Bus;
let received: string[];

beforeEach(async () => {
  const limits = { maxPendingRequests: 1 };
  bus = new Bus({ service: 'shop', engine: new MemoryEngine(), clock: nodeClock, random: nodeRandom, limits });
  received = [];
  bus.respond(Echo, (value) => (received.push(value), value));
  await bus.start();
});
afterEach(() => bus.close());

it('gather rejects as soon as a reply cannot be decoded', async () => {
  await expect(bus.gather(Echo, 'not JSON', HOUR)).rejects.toMatchObject({ code: 'DECODE_FAILED' });
  expect(bus.health().pendingRequests).toBe(0);
}, 5_000);

it('gather sends nothing if its signal is already aborted', async () => {
  await expect(bus.gather(Echo, '1', { ...HOUR, signal: AbortSignal.abort() })).rejects.toMatchObject({
    code: 'ABORTED',
  });
  expect(await bus.gather(Echo, '2', { replies: 1 })).toEqual({ replies: [2], failures: [] });
  expect(received).toEqual(['2']);
}, 5_000);

it('gather counts as a pending request, and fails when the bus closes', async () => {
  const outcome = bus.gather(Echo, '1', HOUR).catch((reason: unknown) => reason);
  await until('the request has arrived', () => received.length === 1);
  expect(bus.health().pendingRequests).toBe(1);
  await expect(bus.gather(Echo, '2')).rejects.toMatchObject({ code: 'OVERLOADED' });
  await bus.close();
  expect(await outcome).toMatchObject({ code: 'CLOSED' });
}, 5_000);
