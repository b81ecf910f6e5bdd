import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { Bus, type ClaimCheck, Reject, bytes, call, fixed, queue, text, topic } from '@trunkline/bus';
import { MemoryEngine, MemoryStore } from '@trunkline/engine-memory';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { until } from '@trunkline/test-support';
import { claimCheck } from './claim-check.js';
import { folder } from './folder.js';

const Scanned = topic('scanned', text(), { partitions: 1 });
const Print = queue('print', bytes(), { retry: { attempts: 2, backoff: fixed(1) } });
const Reverse = call('reverse', { request: text(), reply: text() });
const large = 'x'.repeat(2_000_000);

let path: string;
let log: MemoryStore;
let buses: Bus[];
beforeEach(() => {
  path = mkdtempSync(join(tmpdir(), 'trunkline-claimed-'));
  log = new MemoryStore();
  buses = [];
});
afterEach(async () => {
  await Promise.all(buses.map((bus) => bus.close()));
  rmSync(path, { recursive: true, force: true });
});

const claims = (): ClaimCheck => claimCheck({ store: folder(join(path, 'payloads')), thresholdBytes: 1_000 });
function busOf(service: string, check?: ClaimCheck): Bus {
  const options = { service, engine: new MemoryEngine({ store: log }), clock: nodeClock, random: nodeRandom };
  const bus = new Bus({ ...options, ...(check !== undefined && { claims: check }) });
  buses.push(bus);
  return bus;
}

async function all<T>(from: AsyncIterable<T>): Promise<T[]> {
  const found: T[] = [];
  for await (const each of from) found.push(each);
  return found;
}

it('redrives an event with its large payload', async () => {
  const bus = busOf('shop', claims());
  const lengths: number[] = [];
  const handler = bus.subscribe(Scanned, (page) => {
    if (lengths.push(page.length) === 1) throw new Reject('a bug');
  });
  await bus.start();
  await bus.publish(Scanned, large);
  await until('it is dead-lettered', () => handler.health().deadLettered === 1);
  await bus.deadLetters('scanned.shop').redrive();
  await until('it is handled', () => handler.health().handled === 1);
  expect(lengths).toEqual([large.length, large.length]);
});

it('carries payloads of twice the message limit, and sends small ones inline', async () => {
  const bus = busOf('shop', claims());
  const seen: [isSame: boolean, rawBytes: number | undefined][] = [];
  bus.subscribe(Scanned, (page, { raw }) => void seen.push([page === large || page === 'small', raw?.byteLength]), {
    order: 'partition',
  });
  bus.respond(Reverse, (value) => value.toUpperCase());
  await bus.start();
  await bus.publish(Scanned, large);
  await bus.publish(Scanned, 'small');
  await until('both arrived', () => seen.length === 2);
  expect(seen).toEqual([
    [true, 0],
    [true, 5],
  ]);
  expect((await bus.request(Reverse, large)) === large.toUpperCase()).toBe(true);
  expect((await all(bus.history(Scanned))).map(({ payload }) => payload.length)).toEqual([2_000_000, 5]);
});

it('dead-letters a message whose payload is damaged, and handles it after a redrive once the payload is restored', async () => {
  const bus = busOf('shop', claims());
  const printed: number[] = [];
  const handler = bus.work(Print, (page) => void printed.push(page.byteLength));
  await bus.start();
  handler.pause();
  await bus.enqueue(Print, new Uint8Array(5_000));
  const [name = ''] = readdirSync(join(path, 'payloads'));
  writeFileSync(join(path, 'payloads', name), 'damaged');
  handler.resume();
  await until('it is dead-lettered', () => handler.health().deadLettered === 1);
  const [letter] = await all(bus.deadLetters('print.workers').list());
  expect(letter).toMatchObject({ attempts: 0, error: { code: 'PAYLOAD_LOST' } });
  expect(letter?.error.text).toContain(`payload ${name} is damaged`);
  writeFileSync(join(path, 'payloads', name), new Uint8Array(5_000));
  expect(await bus.deadLetters('print.workers').redrive()).toMatchObject({ redriven: 1 });
  await until('it is printed', () => printed.length === 1);
  expect(printed).toEqual([5_000]);
});

it("waits for an unavailable store without using up the queue's attempts", async () => {
  const check = claims();
  let outages = 4;
  const bus = busOf('shop', {
    overBytes: check.overBytes,
    put: (payload) => check.put(payload),
    get: async (ticket) => {
      if (outages-- > 0) return await claimCheck({ store: folder(join(path, 'away')) }).get(ticket);
      return await check.get(ticket);
    },
  });
  const attempts: number[] = [];
  const handler = bus.work(Print, (_, { attempt }) => void attempts.push(attempt));
  await bus.start();
  await bus.enqueue(Print, new Uint8Array(5_000));
  await until('it is printed', () => handler.health().handled === 1);
  expect(attempts).toEqual([5]);
  expect(handler.health().deadLettered).toBe(0);
});

it('reports the missing claims option in a service that has none', async () => {
  const shop = busOf('shop', claims());
  const plain = busOf('plain');
  const handler = plain.subscribe(Scanned, () => {});
  await Promise.all([shop.start(), plain.start()]);
  await shop.publish(Scanned, large);
  await until('it is dead-lettered', () => handler.health().deadLettered === 1);
  const [letter] = await all(plain.deadLetters('scanned.plain').list());
  expect(letter?.error.text).toContain('the payload is in a claim store, but this bus has none');
  await expect(plain.publish(Scanned, large)).rejects.toThrow('or set the claims option to store large payloads');
});
