import {
  type ChannelSpec,
  type Deliver,
  type Engine,
  type EngineFeatures,
  type EngineStartOptions,
  type GlobalRate,
  type OutgoingMessage,
  type RatePlace,
  type Subscription,
  type SubscriptionOptions,
  TrunklineError,
} from '@trunkline/bus';
import { type Logger, silentLogger } from '@trunkline/kernel';
import { withIsolatedContext } from '@trunkline/platform';
import type { Cluster, Redis } from 'ioredis';
import { Channels } from './channels.js';
import { Connection } from './connection.js';
import { Keys, leaseKey } from './keys.js';
import { ioredis } from './ioredis.js';
import { type RedisOptions, type RedisSettings, redisSettings } from './options.js';
import { type ChannelOverview, overviewOf } from './overview.js';
import type { RedisParts } from './parts.js';
import { checkPermissions } from './permissions.js';
import { Publisher } from './publisher.js';
import { RedisSubscription } from './redis-subscription.js';
import { LAG, MEMBERS, TAKE_PLACE } from './scripts.js';
import { checkServer } from './server.js';
import { Trimmer } from './trimmer.js';
import { Wakes } from './wakes.js';

/** How long `close` lets handlers run that are under way. Subscriptions that were closed before had their own deadline. */
const CLOSE_DEADLINE_MS = 30_000;

/** A Redis that lost its data hears of its members within a second, once they have connected again and tried again. */
const MISSED_MS = 3_000;

/** The interval of a timer that only keeps the process alive. */
const KEEP_ALIVE_MS = 60_000;

/** Who only looks is no member. */
const NOBODY = '';

const FEATURES: EngineFeatures = Object.freeze({
  durable: true,
  orderedByKey: true,
  multiProcess: true,
  replay: true,
  partitionedBroadcast: true,
  nativeDelay: true,
  dedupes: true,
  transactions: false,
  countsMembers: true,
  globalRates: true,
});

/** What there is between `start` and `close`. */
interface Running {
  readonly parts: RedisParts;
  readonly publisher: Publisher;
}

/**
 * The bus on Redis Streams: one server, one with replicas, or a Redis Cluster.
 *
 * Acknowledged means that the primary has it (with `waitAof`: on disk, on so many copies); a failover may lose what its
 * replica had not yet. A rejected delivery is delivered again out of memory, after a pause.
 */
export class RedisEngine implements Engine {
  readonly name = 'redis';
  readonly features = FEATURES;
  readonly messageBytesMax: number;
  readonly emptyGroupMs = MISSED_MS;
  readonly canRetryStart = true;
  readonly isolatesDeliveries = true;
  readonly #settings: RedisSettings;
  readonly #ownLogger: Logger | undefined;
  readonly #subscriptions = new Set<RedisSubscription>();
  #starting: Promise<void> | undefined;
  #abortStart: (() => void) | undefined;
  /** Set while the caller retries `start`: between attempts no socket keeps the process alive. */
  #keepAlive: NodeJS.Timeout | undefined;
  #running: Running | undefined;
  #isClosed = false;

  constructor(options: RedisOptions) {
    ioredis(); // A missing package is reported here, not as a failed connection.
    this.#settings = redisSettings(options);
    this.#ownLogger = options.logger;
    this.messageBytesMax = this.#settings.messageBytesMax;
  }

  async start({ logger = silentLogger, willRetry = false }: EngineStartOptions = {}): Promise<void> {
    if (this.#isClosed) throw new TrunklineError('CLOSED', 'the engine is closed');
    if (willRetry) this.#keepAlive ??= setInterval(() => {}, KEEP_ALIVE_MS);
    this.#starting ??= this.#start(this.#ownLogger ?? logger);
    await this.#starting;
  }

  async ensure(channels: readonly ChannelSpec[]): Promise<void> {
    await this.#parts().parts.channels.ensure(channels);
  }

  publish(messages: readonly OutgoingMessage[]): Promise<void> {
    const running = this.#running;
    if (running === undefined) return Promise.reject(this.#notRunning());
    return running.publisher.publish(messages);
  }

  async subscribe(options: SubscriptionOptions, deliver: Deliver): Promise<Subscription> {
    return await RedisSubscription.open(
      this.#parts().parts,
      options,
      withIsolatedContext(deliver),
      this.#subscriptions,
    );
  }

  async members(channel: string, group: string): Promise<number> {
    const { keys, reads } = this.#parts().parts;
    const alive = await reads.run(MEMBERS, [keys.members(channel, group)], [NOBODY, 0]);
    return (alive as readonly string[]).length;
  }

  async lag(channel: string, group: string): Promise<number> {
    const { keys, reads, channels } = this.#parts().parts;
    const { partitions } = await channels.find(channel);
    const behind = await Promise.all(
      Array.from({ length: partitions }, (_, partition) => {
        const own = keys.partition(channel, partition);
        return reads.run(LAG, [own.log, own.end, leaseKey(own, group)], [group]);
      }),
    );
    return behind.reduce<number>((sum, each) => sum + Number(each), 0);
  }

  /** What the channels hold that `isWanted` names; all of them. For tools: it looks at every key of the server once. */
  async overview(isWanted: (channel: string) => boolean = () => true): Promise<readonly ChannelOverview[]> {
    return await overviewOf(this.#parts().parts, isWanted);
  }

  async takePlace({ group, name, count, perMs }: GlobalRate): Promise<RatePlace> {
    const { keys, reads } = this.#parts().parts;
    const [isTaken, nextMs] = (await reads.run(TAKE_PLACE, [keys.rate(group, name)], [count, Math.ceil(perMs)])) as [
      number,
      number,
    ];
    return { isTaken: isTaken === 1, nextMs };
  }

  /** The connection that reads, of ioredis. A command that blocks would hold up the engine: `duplicate()` it for such. */
  native(): Redis | Cluster {
    return this.#parts().parts.reads.client;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    clearInterval(this.#keepAlive);
    this.#abortStart?.();
    await this.#starting?.catch(() => {});
    const running = this.#running;
    this.#running = undefined;
    if (running === undefined) return;
    await Promise.all([...this.#subscriptions].map((subscription) => subscription.close(CLOSE_DEADLINE_MS)));
    await running.publisher.close();
    await running.parts.trimmer.close();
    closeAll(running.parts);
  }

  async #start(logger: Logger): Promise<void> {
    const settings = this.#settings;
    const keys = new Keys(settings.prefix);
    const writes = new Connection(settings, 'writes');
    const reads = new Connection(settings, 'reads');
    const channels = new Channels(reads, keys, settings, logger);
    const wakes = new Wakes(settings);
    const parts = {
      settings,
      logger,
      keys,
      channels,
      writes,
      reads,
      wakes,
      trimmer: new Trimmer(writes, settings, logger),
    };
    const aborted = new Promise<never>((_, reject) => (this.#abortStart = () => reject(this.#notRunning())));
    try {
      await Promise.race([Promise.all([writes.open(), reads.open(), wakes.open()]), aborted]);
      await Promise.race([checkServer(reads, settings, logger), aborted]);
      await Promise.race([checkPermissions(reads, settings, logger), aborted]);
    } catch (reason) {
      closeAll(parts);
      this.#starting = undefined; // It may be there when it is tried again.
      throw reason;
    } finally {
      this.#abortStart = undefined;
    }
    reads.client.on('ready', () => void channels.restore());
    reads.onFailover(() => wakes.reconnect()); // It only listens, so it cannot notice that its server was demoted.
    parts.trimmer.begin();
    channels.start();
    this.#running = { parts, publisher: new Publisher(parts) };
  }

  #parts(): Running {
    if (this.#running === undefined) throw this.#notRunning();
    return this.#running;
  }

  #notRunning(): TrunklineError {
    if (this.#keepAlive !== undefined && !this.#isClosed)
      return new TrunklineError('ENGINE_UNAVAILABLE', 'the engine is not connected yet');
    return new TrunklineError('CLOSED', this.#isClosed ? 'the engine is closed' : 'the engine is not started');
  }
}

function closeAll({ channels, writes, reads, wakes }: RedisParts): void {
  channels.close();
  writes.close();
  reads.close();
  wakes.close();
}

/** The bus on Redis: `new Bus({ engine: redis({ url: 'redis://localhost:6379' }), … })`. */
export function redis(options: RedisOptions): RedisEngine {
  return new RedisEngine(options);
}
