import { Broker, StartFault, brokerConfig } from '@trunkline/broker';
import { type Disk, nodeId } from '@trunkline/kernel';
import { firstDirectoryId, formatDirectory } from '@trunkline/broker-metadata';
import { compression, crc32c } from '@trunkline/platform';
import { LinkClient, SimDisk, type SimNetwork, SimRandom } from '@trunkline/test-support';
import { brokerPushConfig } from '../push/settings.js';
import { Lifetime, type Simulator } from '../simulator.js';
import { DATA_DIR, flipBitInActiveSegment } from '../segment-files.js';

export const CLUSTER_ID = 'SimulationSimulationSA';
export const PORTS = { broker: 9092, controller: 9093 } as const;
/** Disk latencies in virtual microseconds. */
const DISK_US = { usual: 300, sometimes: 20_000, slow: 150_000, sometimesPercent: 2 };
/** The delay before the supervisor restarts a node that exited by itself. */
const RESTART_MS = 200;

/** Shorter than the defaults, so that a short run reaches them. */
export const SHORT_TIMEOUTS = {
  'controller.quorum.election.timeout.ms': '150',
  'controller.quorum.election.backoff.max.ms': '300',
  'controller.quorum.fetch.timeout.ms': '400',
  'controller.quorum.request.timeout.ms': '400',
  'broker.heartbeat.interval.ms': '250',
  'broker.session.timeout.ms': '1000',
  'replica.lag.time.max.ms': '1000',
  'replica.fetch.wait.max.ms': '300',
  'replica.fetch.backoff.ms': '150',
  'replica.socket.timeout.ms': '1000',
  'leader.imbalance.check.interval.seconds': '3',
};

/** Small values, so that a short run reaches every timeout, rolls segments and writes snapshots. */
const CONFIG = {
  'process.roles': 'broker,controller',
  'log.dirs': DATA_DIR,
  'auto.create.topics.enable': 'false',
  'default.replication.factor': '3',
  'min.insync.replicas': '2',
  'offsets.topic.num.partitions': '2',
  'offsets.topic.replication.factor': '3',
  ...SHORT_TIMEOUTS,
  'controlled.shutdown.retry.backoff.ms': '1000',
  'group.min.session.timeout.ms': '1000',
  'log.index.interval.bytes': '64',
  'log.flush.offset.checkpoint.interval.ms': '700',
  'metadata.log.max.record.bytes.between.snapshots': '2000',
};

export interface ClusterEnvironment {
  readonly sim: Simulator;
  readonly network: SimNetwork;
  /** The IDs of all nodes in ascending order. The first `voters` of them are voters. */
  readonly ids: readonly number[];
  readonly voters: number;
  /** The nodes that host partitions: either all of them, or those that are not voters. */
  readonly brokers: readonly number[];
  /** Whether controllers listen on their own port. Default: they share the brokers' port. */
  readonly hasControllerPort?: boolean;
  /** Settings that override the defaults for this seed. Undefined restores the broker's own default. */
  readonly config: Readonly<Record<string, string | undefined>>;
}

const addressOf = (id: number, port: number = PORTS.broker): string => `10.0.0.${id}:${port}`;
export const bootstrapOf = (ids: readonly number[]): string => ids.map((id) => addressOf(id)).join(',');

/** A complete broker on its own machine and simulated disk. It can exit, be suspended or lose its disk. */
export class ClusterNode {
  readonly name: string;
  readonly violations: string[] = [];
  disk: SimDisk;
  /** Called before each disk operation. */
  onDiskOperation: ((act: string, path: string) => void) | undefined;
  /** The time that is added to a disk operation. */
  extraLatencyUs: ((act: string, path: string) => number) | undefined;
  /** Whether disk operations are slow. */
  isSlow = false;
  /** Whether a disk fault was injected. The node may then stop serving until it is restarted. */
  hasDiskFault = false;
  /** Whether the node should run. While it should, the supervisor restarts it when it exits. */
  shouldRun = false;
  #broker: Broker | undefined;
  #lifetime = new Lifetime();
  #incarnation = 0;
  /** The node's clock runs up to 2 % fast or slow. */
  readonly #clockRate: number;
  #disks = 0;

  constructor(
    private readonly env: ClusterEnvironment,
    readonly id: number,
  ) {
    this.name = `node${id}`;
    this.#clockRate = 1 + (env.sim.random.below(41) - 20) / 1000;
    this.disk = this.#newDisk();
  }

  get broker(): Broker | undefined {
    return this.#broker;
  }

  get lifetime(): Lifetime {
    return this.#lifetime;
  }

  /** The virtual time at which the node's wall clock shows `wallMs`. */
  timeOf(wallMs: number): number {
    return this.env.sim.timeOf(wallMs, this.#clockRate);
  }

  /** Starts the node, and restarts it whenever it exits by itself. */
  start(): void {
    this.shouldRun = true;
    const lifetime = this.#lifetime;
    this.#incarnation += 1;
    this.env.sim.trace(`${this.name} starts`);
    void this.#start(lifetime).catch((reason: unknown) => {
      if (lifetime.alive) this.#onExit(reason);
    });
  }

  /** Shuts down gracefully and stays down. Never resolves if the node is killed during the shutdown. */
  async stop(): Promise<void> {
    this.shouldRun = false;
    const broker = this.#broker;
    const lifetime = this.#lifetime;
    this.env.sim.trace(`${this.name} stops`);
    if (broker === undefined) return this.kill();
    await broker.close().catch((reason: unknown) => {
      if (lifetime.alive && !this.hasDiskFault)
        this.violations.push(`${this.name} failed to shut down gracefully: ${String(reason)}`);
    });
    if (lifetime.alive) this.kill();
  }

  /** Kills the process. Everything it wrote survives in the page cache. */
  kill(): void {
    this.shouldRun = false;
    this.#end(true);
    this.disk.kill();
  }

  /** Cuts the power. Unsynced writes are kept, lost or torn. */
  crash(): void {
    this.shouldRun = false;
    this.#end(false);
    this.disk.crash();
  }

  /** Clears all injected disk faults. */
  clearDiskFaults(): void {
    this.disk.heal();
    this.disk.capacityBytes = Number.POSITIVE_INFINITY;
    this.hasDiskFault = false;
  }

  /** Replaces the disk with an empty one. The node must be stopped. */
  wipe(): void {
    this.env.sim.trace(`${this.name} gets a blank disk`);
    this.disk = this.#newDisk();
  }

  /** Flips a bit in an active segment, except in the metadata log of a sole voter. The node must be stopped. */
  flipBit(): void {
    const { sim, voters } = this.env;
    const excluded = voters === 1 && this.id === 1 ? '__cluster_metadata-0' : undefined;
    const flipped = flipBitInActiveSegment(this.disk, sim.random, excluded);
    if (flipped === undefined) return;
    sim.recordFault('flipped bit in an active segment', `${this.name}, byte ${flipped.position} of ${flipped.path}`);
  }

  /** Opens a connection that bypasses the simulated network, for checks. */
  connect(): LinkClient | undefined {
    return this.#broker === undefined ? undefined : new LinkClient(this.#broker.link(), null);
  }

  async #start(lifetime: Lifetime): Promise<void> {
    const { sim, network } = this.env;
    const random = new SimRandom(sim.seed * 31 + this.id + this.#incarnation * 7919);
    const disk = this.disk.process();
    await this.#format(disk, random);
    const push = brokerPushConfig(sim.seed, this.name, this.#incarnation);
    const settings = { ...CONFIG, ...push, ...this.#roleSettings(), ...this.env.config };
    const given = Object.entries(settings).flatMap(([name, value]) =>
      value === undefined ? [] : [[name, value] as const],
    );
    const broker = await Broker.start({
      config: brokerConfig([{ origin: 'simulation', values: new Map(given) }]),
      disk,
      network: network.of(this.name),
      clock: sim.clockOf(lifetime, this.#clockRate),
      random,
      logger: sim.loggerOf(this.name),
      crc32c,
      compression,
      clusterId: CLUSTER_ID,
      onEnded: (reason) => {
        if (lifetime.alive) this.#onExit(reason);
      },
      onDefect: (defect) => {
        if (lifetime.alive) this.violations.push(`${this.name}: defect: ${defect.stack}`);
      },
    });
    if (!lifetime.alive) return;
    this.#broker = broker;
    sim.trace(`${this.name} is serving`);
  }

  /** A voter's first disk gets the directory ID of an initial voter. Every other disk gets a random ID. */
  async #format(disk: Disk, random: SimRandom): Promise<void> {
    await disk.makeDir(DATA_DIR);
    if ((await disk.list(DATA_DIR)).includes('meta.properties')) return;
    const isFirst = this.id <= this.env.voters && this.#disks === 1;
    const directoryId = isFirst ? firstDirectoryId(CLUSTER_ID, nodeId(this.id)) : random.uuid();
    await formatDirectory(disk, DATA_DIR, { clusterId: CLUSTER_ID, nodeId: nodeId(this.id), directoryId });
  }

  #roleSettings(): Readonly<Record<string, string>> {
    const { ids, voters, brokers, hasControllerPort = false } = this.env;
    const quorumPort = hasControllerPort ? PORTS.controller : PORTS.broker;
    const voterIds = ids.slice(0, voters);
    return {
      'node.id': `${this.id}`,
      'process.roles': [
        ...(brokers.includes(this.id) ? ['broker'] : []),
        ...(voterIds.includes(this.id) ? ['controller'] : []),
      ].join(),
      'controller.quorum.voters': voterIds.map((id) => `${id}@${addressOf(id, quorumPort)}`).join(','),
      listeners: `PLAINTEXT://${addressOf(this.id)}`,
      ...(hasControllerPort && {
        listeners: `PLAINTEXT://${addressOf(this.id)},CONTROLLER://${addressOf(this.id, quorumPort)}`,
        'controller.listener.names': 'CONTROLLER',
        'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT',
      }),
    };
  }

  /**
   * Handles a node that exited by itself. This is a violation unless a disk fault was injected or the start was
   * rejected.
   */
  #onExit(reason: unknown): void {
    const { sim } = this.env;
    sim.trace(`${this.name} exited: ${reason instanceof Error ? reason.message : String(reason)}`);
    if (!(reason instanceof StartFault) && !this.hasDiskFault)
      this.violations.push(`${this.name} exited: ${String(reason)}`);
    if (!this.shouldRun) return;
    this.kill();
    this.clearDiskFaults();
    this.shouldRun = true;
    sim.schedule(RESTART_MS * 1000, 'supervisor', this.#lifetime, () => this.start());
  }

  #end(resetsConnections: boolean): void {
    const { sim, network } = this.env;
    sim.trace(`${this.name} ${resetsConnections ? 'is killed' : 'loses power'}`);
    sim.resume(this.#lifetime);
    this.#lifetime.end();
    this.#lifetime = new Lifetime();
    this.#broker = undefined;
    if (resetsConnections) network.kill(this.name);
    else network.powerOff(this.name);
  }

  #newDisk(): SimDisk {
    const { sim } = this.env;
    const { random } = sim;
    this.#disks += 1;
    const pace = (act: string, path: string): Promise<void> => {
      this.onDiskOperation?.(act, path);
      const maxUs = random.chance(DISK_US.sometimesPercent) ? DISK_US.sometimes : DISK_US.usual;
      const extraUs = this.extraLatencyUs?.(act, path) ?? 0;
      return sim.pause(extraUs + random.below(this.isSlow ? DISK_US.slow : maxUs), act, this.#lifetime);
    };
    return new SimDisk({ seed: (sim.seed * 131 + this.id * 17 + this.#disks) ^ 0x5bd1e995, pace });
  }
}
