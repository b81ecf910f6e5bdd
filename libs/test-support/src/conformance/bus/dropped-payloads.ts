import { describe, expect, it } from '@jest/globals';
import { queue, text, topic } from '@trunkline/bus';
import { type Kit, atLeast } from '../kit.js';
import { TRACKED } from './job-repairs.js';
import { queueWithClaims } from './removed-payloads.js';

const ONCE = { dedupeId: 'a', dedupeMs: 60_000 };

export function describeDroppedPayloads(kit: Kit): void {
  describe('the large payload of a job that is not added', () => {
    it.each([true, false])('is deleted for a duplicate, with tracked: %s', async (tracked) => {
      const { pages, admin, claims, warnings } = await queueWithClaims(kit);
      const contract = tracked ? pages : (queue(pages.name, text()) as typeof pages);
      for (const page of ['first', 'second']) await admin.enqueue(contract, page, ONCE);
      expect({ texts: claims.texts, warnings }).toEqual({ texts: ['first'], warnings: [] });
    });

    it('is deleted if the id is taken, or the queue is full', async () => {
      const { admin, claims } = await queueWithClaims(kit);
      const pages = queue(kit.name('bounded'), text(), { ...TRACKED, maxWaiting: 2 });
      for (const page of ['first', 'taken']) await admin.enqueue(pages, page, { id: 'a' });
      await admin.enqueue(pages, 'second');
      await expect(admin.enqueue(pages, 'too many')).rejects.toMatchObject({ code: 'QUEUE_FULL' });
      expect(claims.texts).toEqual(['first', 'second']);
    });

    it.each([
      { ifExists: 'skip', kept: 'one' },
      { ifExists: 'replace', kept: 'three' },
    ] as const)('is deleted for the enqueues of one tick that $ifExists merges', async ({ ifExists, kept }) => {
      const { pages, admin, claims, runs, work } = await queueWithClaims(kit);
      const options = { id: 'a', ifExists, tenant: 'ada' };
      await Promise.all(['one', 'two', 'three'].map((page) => admin.enqueue(pages, page, options)));
      expect(claims.texts).not.toContain('two');
      work();
      await atLeast(1, runs);
      await admin.tenant(pages, 'ada').erase();
      expect({ runs, texts: claims.texts }).toEqual({ runs: [kept], texts: [] });
    });

    it.each([{}, ONCE])("stays for a subscriber of the queue's topic, with %j", async (options) => {
      const { pages, admin, claims } = await queueWithClaims(kit);
      const [auditor, seen] = [kit.bus('auditor', { claims }), [] as string[]];
      await admin.enqueue(pages, 'first', { id: 'a' });
      auditor.subscribe(topic(pages.name, text()), (page) => void seen.push(page), { from: 'earliest' });
      await auditor.start();
      await admin.enqueue(pages, 'taken', { id: 'a', ...options });
      expect(claims.texts).toEqual(['first', 'taken']);
    });

    it.each([{}, ONCE])('stays for a member of a cancelled set, with %j', async (options) => {
      const { pages, admin, work } = await queueWithClaims(kit, { keepPayloads: true });
      await work().ready();
      await admin.enqueue(pages, 'first', { set: 'import', delayMs: 60_000 });
      await admin.jobSet(pages, 'import').cancel();
      const { id } = await admin.enqueue(pages, 'late', { set: 'import', ...options });
      expect(await admin.job(pages, id).status({ payload: true })).toMatchObject({
        state: 'cancelled',
        payload: 'late',
      });
    });
  });
}
