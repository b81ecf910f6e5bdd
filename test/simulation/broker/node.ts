import { Broker, brokerConfig } from '@trunkline/broker';
import type { Network } from '@trunkline/kernel';
import { compression, crc32c } from '@trunkline/platform';
import type { AnyApi, Decoded, Encodable } from '@trunkline/kafka-protocol';
import { InProcessNetwork, LinkClient, SimDisk, SimRandom } from '@trunkline/test-support';
import { brokerPushConfig } from '../push/settings.js';
import { Lifetime, type Simulator } from '../simulator.js';

/** Small values, so that a short run rolls segments, writes snapshots and deletes old data. */
const CONFIG = {
  listeners: 'PLAINTEXT://127.0.0.1:0',
  'log.dirs': '/data',
  'auto.create.topics.enable': 'false',
  'log.index.interval.bytes': '64',
  'log.retention.check.interval.ms': '700',
  'log.flush.offset.checkpoint.interval.ms': '500',
  'metadata.log.max.record.bytes.between.snapshots': '600',
  'offsets.topic.num.partitions': '2',
};

/** Disk latencies in virtual microseconds. */
const DISK_US = { usual: 400, slow: 30_000, slowPercent: 3 };
const LINK_US_MAX = 300;
/** Every request must get a response, or lose its connection, within this time. */
const RESPONSE_MS_MAX = 60_000;

/** A request got no response, because the node is down or closed the connection. */
export class NoResponseError extends Error {}

/** The environment of a node whose clients connect over a simulated network. */
export interface NodeEnvironment {
  /** Returns the network interface for a new process. */
  readonly network: () => Network;
  /** Settings that override the defaults. */
  readonly config: Readonly<Record<string, string>>;
}

/** One broker on a simulated disk. It can be shut down, killed or powered off at any moment. */
export class SimNode {
  readonly name = 'broker';
  readonly disk: SimDisk;
  /** Called before each disk operation. */
  onDiskOperation: ((act: string, path: string) => void) | undefined;
  /** Failed invariants inside the broker, and requests that never got a response. */
  readonly defects: string[] = [];
  #lifetime = new Lifetime();
  #broker: Broker | undefined;
  #incarnation = 0;

  constructor(
    readonly sim: Simulator,
    private readonly environment?: NodeEnvironment,
  ) {
    const { random } = sim;
    const pace = (act: string, path: string): Promise<void> => {
      this.onDiskOperation?.(act, path);
      const slow = random.chance(DISK_US.slowPercent);
      return sim.pause(random.below(slow ? DISK_US.slow : DISK_US.usual), `${act} ${path}`, this.#lifetime);
    };
    this.disk = new SimDisk({ seed: sim.seed ^ 0x5bd1e995, pace });
  }

  get lifetime(): Lifetime {
    return this.#lifetime;
  }

  get broker(): Broker | undefined {
    return this.#broker;
  }

  /** Whether the broker is serving. */
  get up(): boolean {
    return this.#broker !== undefined;
  }

  /** Starts the broker. Never settles when the node crashes before it serves. */
  async start(): Promise<void> {
    const { sim } = this;
    const lifetime = this.#lifetime;
    this.#incarnation += 1;
    sim.trace(`start ${this.#incarnation}`);
    const config = {
      ...CONFIG,
      ...brokerPushConfig(sim.seed, this.name, this.#incarnation),
      ...this.environment?.config,
    };
    const broker = await Broker.start({
      config: brokerConfig([{ origin: 'simulation', values: new Map(Object.entries(config)) }]),
      disk: this.disk.process(),
      network: this.environment?.network() ?? new InProcessNetwork(),
      clock: sim.clockOf(lifetime),
      random: new SimRandom(sim.seed + this.#incarnation * 7919),
      logger: sim.loggerOf('broker'),
      crc32c,
      compression,
      defer: (run) => void sim.schedule(sim.random.below(LINK_US_MAX), 'link', lifetime, run),
      onDefect: (defect) => void this.defects.push(`defect: ${defect.message}`),
    });
    if (!lifetime.alive) return;
    this.#broker = broker;
    sim.trace('serving');
  }

  /** Shuts down gracefully. */
  async stop(): Promise<void> {
    const broker = this.#broker;
    this.#broker = undefined;
    this.sim.trace('stop');
    await broker?.close();
    this.#end();
    this.disk.kill();
  }

  /** Kills the process. Everything it wrote survives in the page cache. */
  kill(): void {
    this.sim.trace('kill');
    this.#end();
    this.disk.kill();
  }

  /** Cuts the power. Unsynced writes are kept, lost or torn. */
  crash(): void {
    this.sim.trace('crash');
    this.#end();
    this.disk.crash();
  }

  connect(): LinkClient {
    if (this.#broker === undefined) throw new NoResponseError('the node is down');
    return new LinkClient(this.#broker.link(), null);
  }

  #end(): void {
    this.#lifetime.end();
    this.#lifetime = new Lifetime();
    this.#broker = undefined;
  }
}

/** A raw protocol client that reconnects when its connection has closed. */
export class SimClient {
  #link: LinkClient | undefined;
  #lifetime: Lifetime | undefined;

  constructor(readonly node: SimNode) {}

  /** Whether the connection of the previous request is still open. */
  get connected(): boolean {
    return this.#lifetime === this.node.lifetime && this.#link?.open === true;
  }

  /**
   * Rejects with {@link NoResponseError} if the connection closes or the node goes down before the response arrives.
   */
  async send<A extends AnyApi>(
    api: A,
    version: number,
    body: Encodable<A['request']>,
  ): Promise<Decoded<A['response']>> {
    const { node } = this;
    const { sim, lifetime } = node;
    if (!this.connected || this.#link === undefined) {
      this.#link = node.connect();
      this.#lifetime = lifetime;
    }
    const watchdog = sim.schedule(RESPONSE_MS_MAX * 1000, 'watchdog', lifetime, () => {
      node.defects.push(`no response to ${api.name} within ${RESPONSE_MS_MAX} virtual ms`);
    });
    const nodeDown = lifetime.ended.then(() => Promise.reject(new NoResponseError('the node went down')));
    const response = this.#link.send(api, version, body).catch((reason: unknown) => {
      throw new NoResponseError(String(reason));
    });
    try {
      return await Promise.race([response, nodeDown]);
    } finally {
      watchdog.cancelled = true;
      nodeDown.catch(() => {});
      response.catch(() => {});
    }
  }
}
