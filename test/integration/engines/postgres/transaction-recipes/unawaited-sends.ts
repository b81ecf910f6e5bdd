import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, it } from '@jest/globals';
import { Echo, type Shop } from './adapter-shop.js';
import type { Database } from './database.js';

const FAILURE = new Error('rolled back');

/** Sends that a transaction's callback starts but does not await, as the listener of an `emit` does. */
export function testUnawaitedSends<Tx>(shop: Shop<Tx>, database: Database): void {
  const { note, delivered, problems } = shop;

  describe.each(['without an', 'with an asynchronous'])('%s interceptor', (kind) => {
    async function start() {
      if (kind === 'without an') return;
      await shop.bus.close();
      shop.newEngine();
      await shop.startBus(shop.library.outbox(), {
        sendInterceptors: [(send) => (message) => sleep(20).then(() => send(message))],
      });
    }

    it('commits after the writes that have begun', async () => {
      await start();
      const texts = Array.from({ length: 200 }, (_, index) => String(index));
      await shop.library.transaction(async () => void texts.map(note));
      expect({ events: await delivered(), problems }).toEqual({ events: texts, problems: [] });
    });

    it('gives a write that has begun the outcome of its savepoint', async () => {
      await start();
      const { transaction, savepoint } = shop.library;
      const fail = async () => {
        void note('undone');
        throw FAILURE;
      };
      await expect(transaction(fail)).rejects.toBe(FAILURE);
      await transaction(async (tx) => {
        await expect(savepoint(tx, fail)).rejects.toBe(FAILURE);
        await savepoint(tx, async () => void note('kept'));
      });
      expect(await delivered()).toEqual(['kept']);
    });
  });

  it('rejects a transaction that an unawaited write has aborted', async () => {
    await database.query(`ALTER TABLE ${database.outbox} ADD CONSTRAINT closed CHECK (false)`);
    await expect(shop.library.transaction(async () => void note('rejected'))).rejects.toThrow('"closed"');
  });

  it('commits promptly although loops keep sending through an interceptor that sends too', async () => {
    await shop.bus.close();
    shop.newEngine();
    await shop.startBus(shop.library.outbox(), {
      sendInterceptors: [
        (send) => async (message) => {
          await send(message);
          if (message.channel === Echo.name) await note('audit');
        },
      ],
    });
    const loop = async () => {
      for (let count = 0; count < 10; count++) await shop.bus.enqueue(Echo, 'job');
    };
    const startMs = performance.now();
    const loops = await shop.library.transaction(async () => [loop(), loop(), loop()]);
    const elapsedMs = performance.now() - startMs;
    await Promise.all(loops);
    expect(elapsedMs).toBeLessThan(20_000);
    expect({ audits: (await delivered()).length, problems }).toEqual({ audits: 30, problems: [] });
  });

  it('commits although loops keep sending, and delivers all that they send', async () => {
    const sent: string[] = [];
    const stopped = new AbortController();
    const loop = async () => {
      while (!stopped.signal.aborted) {
        const text = String(sent.length);
        sent.push(text);
        await note(text);
      }
    };
    const loops = await shop.library.transaction(async () => [loop(), loop(), loop()]);
    stopped.abort();
    await Promise.all(loops);
    expect({ events: await delivered(), problems }).toEqual({ events: sent, problems: [] });
  });
}
