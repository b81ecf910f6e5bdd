import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import { Bus, type BusEngine, Reject, fixed, queue, text } from '@trunkline/bus';
import { claimCheck, folder } from '@trunkline/claims';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { kafka } from '@trunkline/engine-kafka';
import { redis } from '@trunkline/engine-redis';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import {
  apacheKafkaVersion,
  describeUnless,
  startApacheKafka,
  startRedis,
  until,
  whyLeftOut,
} from '@trunkline/test-support';
import { freePortPair } from '../../../conformance/client/brokers.js';

const RETENTION_MS = 300;
const WAIT_MS = 40_000;
const KEYS = ['a', 'b', 'c', 'd', 'e', 'f'];

interface Server {
  readonly engine: () => BusEngine;
  readonly close: () => Promise<void>;
}

const scratch = mkdtempSync(join(tmpdir(), 'trunkline-job-payloads-'));
afterAll(() => rmSync(scratch, { recursive: true, force: true }));

/** A service whose payloads expire almost immediately. */
class Shop {
  readonly path = mkdtempSync(join(scratch, 'payloads-'));
  readonly claims = claimCheck({ store: folder(this.path), thresholdBytes: 0, retentionMs: RETENTION_MS });
  readonly warnings: string[] = [];
  readonly bus: Bus;
  #isCleaning = false;

  constructor(engine: BusEngine) {
    // On a busy machine, a send can outlast the retention. So the cleanup starts only when the jobs have been sent.
    const cleanUpQueue = this.claims.cleanUpQueue.bind(this.claims);
    this.claims.cleanUpQueue = async (payloads) => (this.#isCleaning ? await cleanUpQueue(payloads) : 100);
    const warn = (message: string): void => void this.warnings.push(message);
    const logger = { debug() {}, info() {}, warn, error: warn };
    this.bus = new Bus({ service: 'shop', engine, claims: this.claims, clock: nodeClock, random: nodeRandom, logger });
  }

  payloads(): string[] {
    return readdirSync(this.path).filter((name) => /^\d{13}-[\w-]{22}$/.test(name) && !name.endsWith('0'.repeat(22)));
  }

  /** Proves that a cleanup has considered every current payload, by waiting until it removes a later one without a job. */
  async cleanUp(name: string): Promise<void> {
    this.#isCleaning = true;
    const { key } = await this.claims.put(new Uint8Array(1), { queue: name });
    await this.removed(key);
  }

  /** Runs the senders' cleanup until a payload is gone. */
  async removed(key: string): Promise<void> {
    const isRemoved = () => this.claims.removeExpired().then(() => !this.payloads().includes(key));
    await until('the payload without a job is removed', isRemoved, WAIT_MS);
  }
}

function testPayloads(start: () => Promise<Server>, sharings: readonly ('partitions' | undefined)[]): void {
  let server: Server;
  let shop: Shop;
  beforeAll(async () => {
    server = await start();
  }, 120_000);
  afterEach(() => shop.bus.close());
  afterAll(() => server.close());

  describe.each(sharings)('with sharing: %s', (sharing) => {
    const options = sharing === undefined ? {} : { sharing };

    it('keeps the payloads of waiting, retrying and dead-lettered jobs, and removes those of finished ones', async () => {
      const retry = { attempts: 100, backoff: fixed(1_000) };
      const Print = queue(`print-${sharing}`, text(), { ...options, partitions: 3, retry });
      shop = new Shop(server.engine());
      const { bus } = shop;
      const printed = new Set<string>();
      let isJammed = true;
      const print = (page: string): void => {
        if (isJammed && page === 'dead') throw new Reject('unreadable');
        if (isJammed && page.startsWith('retrying')) throw new Error('jammed');
        printed.add(page);
      };
      const worker = bus.work(Print, print);
      await bus.start();
      for (const page of ['dead', 'finished']) await bus.enqueue(Print, page);
      await until('both have ended', () => printed.size === 1 && worker.health().deadLettered === 1, WAIT_MS);
      const blocked = KEYS.flatMap((key) => [`retrying ${key}`, `waiting ${key}`]);
      for (const page of blocked) await bus.enqueue(Print, page, { key: page.at(-1)! });

      await shop.cleanUp(Print.name);
      await until('the finished job has no payload', () => shop.payloads().length <= blocked.length + 1, WAIT_MS);
      expect(shop.payloads()).toHaveLength(blocked.length + 1);

      isJammed = false;
      await bus.deadLetters(`${Print.name}.workers`).redrive();
      await until('all jobs have run', () => printed.size === blocked.length + 2, WAIT_MS);
      await until('only the dead letter has a payload', () => shop.payloads().length === 1, WAIT_MS);
      expect(shop.warnings.filter((warning) => warning.includes('payload'))).toEqual([]);
    });

    it('keeps the payload of a job that failed without a dead letter, until it is retried', async () => {
      const Fax = queue(`fax-${sharing}`, text(), { ...options, tracked: true, result: text() });
      shop = new Shop(server.engine());
      const { bus } = shop;
      await bus.start();
      const expiresAt = new Date(Date.now() + 100);
      await bus.enqueue(Fax, 'page', { id: 'late', expiresAt });
      await until('the job has expired', () => Date.now() > expiresAt.getTime());
      bus.work(Fax, (page) => page);
      await expect(bus.job(Fax, 'late').result()).rejects.toThrow('did not start before its expiresAt');
      await shop.cleanUp(Fax.name);
      expect(await bus.job(Fax, 'late').retry()).toBe(true);
      expect(await bus.job(Fax, 'late').result()).toBe('page');
    });

    it('keeps a corrected payload with keepPayloads, until its completed job is removed', async () => {
      const Copy = queue(`copy-${sharing}`, text(), { ...options, tracked: true, keepPayloads: true });
      shop = new Shop(server.engine());
      const { bus } = shop;
      bus.work(Copy, (page) => (page === 'typo' ? Promise.reject(new Reject('unreadable')) : undefined));
      await bus.start();
      const job = bus.job(Copy, (await bus.enqueue(Copy, 'typo')).id);
      await expect(job.result()).rejects.toThrow('unreadable');
      const before = shop.payloads();
      expect(await job.retry({ payload: 'page' })).toBe(true);
      const [corrected] = shop.payloads().filter((key) => !before.includes(key));
      await job.result();
      await shop.cleanUp(Copy.name);
      expect(shop.payloads()).toContain(corrected);
      expect(await job.status({ payload: true })).toMatchObject({ state: 'completed', payload: 'page' });
      await job.remove();
      await shop.removed(corrected!);
    });

    it('keeps the payload of a high-priority job while the workers have a contract without priorities', async () => {
      const name = `mixed-${sharing}`;
      shop = new Shop(server.engine());
      shop.bus.work(queue(name, text(), options), () => {}).pause();
      const { claims } = shop;
      const sender = new Bus({
        service: 'sender',
        engine: server.engine(),
        claims,
        clock: nodeClock,
        random: nodeRandom,
      });
      await Promise.all([shop.bus.start(), sender.start()]);
      await sender.enqueue(queue(name, text(), { ...options, priorities: true }), 'page', { priority: 'high' });
      await sender.close();
      await shop.cleanUp(name);
      expect(shop.payloads()).toHaveLength(1);
    });

    it('keeps the payloads of a queue without a worker, and then of a paused one', async () => {
      const Scan = queue(`scan-${sharing}`, text(), { ...options, priorities: true, tracked: true, result: text() });
      shop = new Shop(server.engine());
      const { bus } = shop;
      await bus.start();
      await bus.enqueue(Scan, 'normal', { id: 'normal' });
      await bus.enqueue(Scan, 'high', { id: 'high', priority: 'high' });
      await bus.enqueue(Scan, 'overdue', { id: 'overdue', delayMs: 100 });
      const later = await shop.claims.put(new Uint8Array(1), { dueAtMs: Date.now() + 100 });
      await shop.removed(later.key);
      expect(shop.payloads()).toHaveLength(3);

      const scanned: string[] = [];
      const worker = bus.work(Scan, (page) => (scanned.push(page), ''));
      worker.pause();
      await worker.ready();
      await shop.cleanUp(Scan.name);
      expect(shop.payloads()).toHaveLength(3);

      worker.resume();
      await until('all jobs have run', () => scanned.length === 3, WAIT_MS);
      expect(scanned.toSorted()).toEqual(['high', 'normal', 'overdue']);
      await until('no payload is left', () => shop.payloads().length === 0, WAIT_MS);
    });
  });
}

describe('large payloads of jobs on a Trunkline broker', () => {
  testPayloads(async () => {
    const broker = await EmbeddedBroker.start({ dataDir: join(scratch, 'broker') });
    return { engine: () => broker.engine(), close: () => broker.close() };
  }, [undefined, 'partitions']);
});

describeUnless(whyLeftOut('redis-server'), 'large payloads of jobs on Redis', () => {
  testPayloads(async () => {
    const server = await startRedis();
    return { engine: () => redis({ url: server.url }), close: () => server.close() };
  }, [undefined, 'partitions']);
});

describeUnless(whyLeftOut('Apache Kafka', apacheKafkaVersion()), 'large payloads of jobs on Apache Kafka', () => {
  testPayloads(async () => {
    const broker = await startApacheKafka({ port: await freePortPair() });
    return { engine: () => kafka({ brokers: [broker.bootstrap] }), close: () => broker.close() };
  }, [undefined]);
});
