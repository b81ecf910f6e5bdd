// Each of these readers needs an event's large payload long after the claim check's 14 days.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { type Bus, type ClaimCheck, Reject, text, topic } from '@trunkline/bus';
import { claimCheck, folder } from '@trunkline/claims';
import { until } from '@trunkline/test-support';
import { WAIT_MS, startCluster } from './aged-cluster.js';

const Scans = topic('scans', text(), { partitions: 1 });
const PASSPORT = 'passport'.padEnd(300_000);

let dir: string;
let cluster: Awaited<ReturnType<typeof startCluster>>;
let seen: string[];
beforeEach(async () => {
  dir = mkdtempSync(join(tmpdir(), 'trunkline-event-payloads-'));
  cluster = await startCluster();
  seen = [];
});
afterEach(() => rmSync(dir, { recursive: true, force: true }));

const claimsWith = (options = {}) => claimCheck({ store: folder(dir), ...options });
const start = async (service: string, claims: ClaimCheck = claimsWith()) =>
  (await cluster.start(service, { claims })).bus;
const record = (page: string) => void seen.push(page);

/** Lets 45 days pass. New senders publish further large events meanwhile, which starts their cleanups. */
async function passWithCleanups(): Promise<void> {
  for (const days of [15, 15, 15, 0]) {
    const sender = await start('api');
    await sender.publish(Scans, 'other'.padEnd(300_000));
    await cluster.pass(days);
    await sender.drain(WAIT_MS);
  }
}

async function expectPassport(): Promise<void> {
  await until('the event is handled', () => seen.includes(PASSPORT), WAIT_MS);
  expect(seen.filter((page) => page === PASSPORT)).toHaveLength(1);
}

/** Dead-letters the event, and leaves a subscriber running that handles all later ones. */
async function deadLetter(claims: ClaimCheck): Promise<Bus> {
  const failing = await start('ocr', claims);
  const handler = failing.subscribe(Scans, () => Promise.reject(new Reject('a bug')));
  await (await start('api')).publish(Scans, PASSPORT);
  await until('the event is dead-lettered', () => handler.health().deadLettered === 1, WAIT_MS);
  await failing.drain(WAIT_MS);
  const fixed = await start('ocr');
  await fixed.subscribe(Scans, record).ready();
  return fixed;
}

describe('the large payload of an event stays', () => {
  it('for a stopped group', async () => {
    const stopped = await start('ocr');
    await stopped.subscribe(Scans, record).ready();
    await stopped.drain(WAIT_MS);
    await (await start('api')).publish(Scans, PASSPORT);
    await passWithCleanups();
    const restarted = await start('ocr');
    restarted.subscribe(Scans, record);
    await expectPassport();
  });

  it('for a paused group', async () => {
    const bus = await start('ocr');
    const handler = bus.subscribe(Scans, record);
    await handler.ready();
    handler.pause();
    await bus.publish(Scans, PASSPORT);
    await passWithCleanups();
    handler.resume();
    await expectPassport();
  });

  /** A subscriber of 0.11.0 copies a payload only if the digits of its key expire before the dead letter. */
  function claimsOfLastRelease(): ClaimCheck {
    const claims = claimsWith();
    const expiryOf = claims.expiryOf.bind(claims);
    claims.expiryOf = (ticket) => expiryOf(ticket, {});
    return claims;
  }

  it.each([
    { by: 'a subscriber', claims: () => claimsWith() },
    { by: 'a subscriber of 0.11.0', claims: claimsOfLastRelease },
    { by: 'a subscriber that could not fetch it', claims: () => claimsWith({ maxPayloadBytes: 280_000 }) },
  ])('for an open dead letter of $by', async ({ claims }) => {
    const bus = await deadLetter(claims());
    await passWithCleanups();
    await bus.deadLetters('scans.ocr').redrive();
    await expectPassport();
  });

  it('for a redriven event that waits for its group', async () => {
    const bus = await deadLetter(claimsWith());
    await cluster.pass(20);
    await bus.drain(WAIT_MS);
    await (await start('tool')).deadLetters('scans.ocr').redrive();
    await passWithCleanups();
    const restarted = await start('ocr');
    restarted.subscribe(Scans, record);
    await expectPassport();
  });

  it('for the late handler of a skipped kind', async () => {
    const scans = () => topic(Scans.name, text(), { partitions: 1 });
    const [EarlierScans, LaterScans] = [scans(), scans()];
    const Visa = EarlierScans.eventKind('visa', text());
    const Passport = LaterScans.eventKind('passport', text());
    const stopped = await start('archive');
    await stopped.subscribe(Scans, () => {}).ready();
    await stopped.drain(WAIT_MS);
    const earlier = await start('ocr');
    await earlier.subscribe(Visa, record).ready();
    await (await start('api')).publish(Passport, PASSPORT);
    await earlier.publish(Visa, 'visa');
    await until('the first event is skipped', () => seen.includes('visa'), WAIT_MS);
    await earlier.drain(WAIT_MS);
    await passWithCleanups();
    const later = await start('ocr');
    later.subscribe(Passport, record, { from: 'earliest' });
    await expectPassport();
  });

  it('for an outbox row whose relay has no claim check', async () => {
    const bus = await start('ocr');
    await bus.subscribe(Scans, record).ready();
    const row = await bus.prepared.create(Scans, PASSPORT);
    await passWithCleanups();
    expect(await cluster.api.prepared.send([row])).toEqual([undefined]);
    await expectPassport();
  });
});
