import { afterEach } from '@jest/globals';
import { Bus, type BusEngine, type BusOptions, type Delivery } from '@trunkline/bus';
import type { SubscriptionOptions } from '@trunkline/bus/engine';
import { type RedisEngine, type RedisOptions, redis } from '@trunkline/engine-redis';
import { fromUtf8, utf8 } from '@trunkline/kernel';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { RecordingLogger, type RedisServer, startRedis } from '@trunkline/test-support';

/** The fixture's servers have no append-only file, which makes them faster. */
const ENGINE_OPTIONS = { partitions: 1, durability: 'none' } as const;

/** Starts servers, engines and buses for one test, and closes them after it in reverse order. */
export class RedisFixture {
  logger = new RecordingLogger();
  readonly #cleanups: (() => unknown)[] = [];

  constructor() {
    afterEach(async () => {
      for (const cleanup of this.#cleanups.splice(0).toReversed()) await cleanup();
      this.logger = new RecordingLogger();
    }, 60_000);
  }

  get warnings(): string {
    return this.logger.messages('warn').join('\n');
  }

  defer(cleanup: () => unknown): void {
    this.#cleanups.push(cleanup);
  }

  async server(...settings: readonly string[]): Promise<RedisServer> {
    const server = await startRedis('--appendonly', 'no', '--repl-diskless-sync-delay', '0', ...settings);
    this.defer(() => server.close());
    return server;
  }

  async engine(options: RedisOptions): Promise<RedisEngine> {
    const engine = redis({ ...ENGINE_OPTIONS, ...options });
    this.defer(() => engine.close());
    await engine.start({ logger: this.logger });
    return engine;
  }

  bus(options: RedisOptions, more: Partial<BusOptions> = {}): Bus {
    const engine = redis({ ...ENGINE_OPTIONS, ...options });
    const bus = new Bus({
      service: 'shop',
      engine,
      clock: nodeClock,
      random: nodeRandom,
      logger: this.logger,
      ...more,
    });
    this.defer(() => bus.close());
    return bus;
  }
}

export function numbered(prefix: string, count: number): string[] {
  return Array.from({ length: count }, (_, index) => `${prefix} ${index}`);
}

export function publish(engine: BusEngine, channel: string, values: readonly string[]): Promise<void> {
  return engine.publish(values.map((value) => ({ channel, value: utf8(value), headers: new Map() })));
}

/** Subscribes from the latest offset, and collects the values in order. */
export async function collect(engine: BusEngine, channel: string, mode: SubscriptionOptions['mode']) {
  const values: string[] = [];
  const subscription = await engine.subscribe(
    { channels: [channel], mode, order: 'partition', concurrency: 1, from: 'latest' },
    async ({ value }: Delivery) => void values.push(fromUtf8(value!)),
  );
  return { values, subscription };
}

/** Leaves a partition's lease as its owner's crash would: expired, and in the name of a member that never returns. */
export function crashOwner(server: RedisServer, leaseKey: string): void {
  const script = `
    local record = string.gsub(redis.call('HGET', KEYS[1], 'crashes') or '', '"[^"]+"', '"other"')
    redis.call('HSET', KEYS[1], 'member', 'other', 'fence', '1', 'untilMs', '1', 'crashes', record)`;
  server.cli('eval', script, '1', leaseKey);
}

/** Deletes every string key, as Nest's `cache.clear()` does through Keyv. */
export function clearCache(server: RedisServer): void {
  const script = `
    for _, key in ipairs(redis.call('KEYS', '*')) do
      if redis.call('TYPE', key).ok == 'string' then redis.call('DEL', key) end
    end`;
  server.cli('eval', script, '0');
}
