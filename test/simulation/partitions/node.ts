import {
  Purgatory,
  Fetches,
  HANDLERS,
  MemoryBudget,
  type BrokerComponents,
  ReplicaFlows,
  ReplicaManager,
  Replication,
  replicationSettings,
  brokerConfig,
  BrokerMetrics,
} from '@trunkline/broker';
import { type NodeId, offset, type Uuid } from '@trunkline/kernel';
import { type Log, LogManager } from '@trunkline/broker-log';
import { emptyImage, type LoadedImage, stepImage, SUPPORTED_FEATURES, fullDelta } from '@trunkline/broker-metadata';
import { compression, crc32c } from '@trunkline/platform';
import type { AnyApi } from '@trunkline/kafka-protocol';
import { SimDisk, SimRandom } from '@trunkline/test-support';
import { Lifetime, type Simulator } from '../simulator.js';
import type { SimController } from './controller.js';
import { CONTROLLER, type Endpoint, type SimLinks } from './links.js';
import { type LogMirror, attachMirror } from './mirror.js';

const CONFIG = brokerConfig([]);
const SETTINGS = {
  ...replicationSettings(CONFIG),
  lagMaxMs: 200,
  fetchWaitMs: 50,
  backoffMsMax: 100,
  answerMsMax: 500,
  checkpointMs: 300,
};
const DISK_US = { usual: 300, slow: 15_000, slowPercent: 2 };
const HEARTBEAT_MS = 40;
const METADATA_DELAY_US_MAX = 8000;
const STOP_MS_MAX = 1500;
const NO_EPOCH = -1n;
/** Small, so that a short run rolls segments. */
const SEGMENT_BYTES_MAX = 700;

/** A broker reduced to its data path: logs, replicas, replication and request handlers, on a simulated disk. */
export class SimBroker implements Endpoint {
  readonly disk: SimDisk;
  /** The mirrors of its logs, by topic ID and partition index. */
  readonly mirrors = new Map<string, LogMirror>();
  readonly directory: Uuid;
  lifetime = new Lifetime();
  up = false;
  /** Whether it lost power and has not registered again. */
  hasUnreportedLoss = false;
  /** Whether it is shutting down gracefully. */
  stopping = false;
  #image: LoadedImage = emptyImage('');
  #epoch = NO_EPOCH;
  #cleanShutdownEpoch = NO_EPOCH;
  #running: Running | undefined;
  #incarnation = 0;

  constructor(
    readonly id: NodeId,
    readonly sim: Simulator,
    readonly controller: SimController,
    readonly links: () => SimLinks,
  ) {
    const { random } = sim;
    this.directory = random.uuid();
    const pace = (act: string, path: string): Promise<void> => {
      const slow = random.chance(DISK_US.slowPercent);
      return sim.pause(random.below(slow ? DISK_US.slow : DISK_US.usual), `${id} ${act} ${path}`, this.lifetime);
    };
    this.disk = new SimDisk({ seed: sim.seed ^ (id * 0x5bd1e995), pace });
  }

  get image(): LoadedImage {
    return this.#image;
  }
  get running(): Running | undefined {
    return this.#running;
  }
  get handleRequest(): Endpoint['handleRequest'] {
    const { parts } = this.#running ?? {};
    if (parts === undefined) return undefined;
    return (api, version, body) => handle(api, version, body, parts, this.lifetime);
  }

  /** Starts the broker, which its heartbeats then unfence. Never settles if it crashes during the start. */
  async start(): Promise<void> {
    const { sim, lifetime } = this;
    this.up = true;
    this.#incarnation += 1;
    sim.trace(`${this.id} starts`);
    const previousBrokerEpoch = this.#cleanShutdownEpoch;
    this.#cleanShutdownEpoch = NO_EPOCH;
    const incarnationId = sim.random.uuid();
    while (!this.#reachesController) await sim.pause(5000, `${this.id} registers`, lifetime);
    await sim.pause(sim.random.below(3000), `${this.id} registers`, lifetime);
    const { brokerEpoch } = this.controller.decide((controller) =>
      controller.registerBroker({
        brokerId: this.id,
        incarnationId,
        endPoints: [{ name: 'PLAINTEXT', host: `node-${this.id}`, port: 9092, securityProtocol: 0 }],
        features: SUPPORTED_FEATURES,
        rack: `rack-${this.id}`,
        logDirs: [this.directory],
        previousBrokerEpoch,
        heartbeats: true,
      }),
    );
    this.#epoch = brokerEpoch;
    this.hasUnreportedLoss = false;
    this.#image = emptyImage('');
    while (this.#image.endOffset <= Number(brokerEpoch)) await this.#fetchMetadata();
    await this.#open();
    void this.#followMetadata(lifetime);
    void this.#sendHeartbeats(lifetime);
  }

  /** Shuts down gracefully, after moving its leaderships to other brokers if that is possible. */
  async stop(): Promise<void> {
    const { sim, lifetime } = this;
    if (this.stopping) return;
    this.stopping = true;
    sim.trace(`${this.id} stops`);
    const untilMs = sim.nowMs + STOP_MS_MAX;
    while (sim.nowMs < untilMs && lifetime.alive && !this.#heartbeat(true))
      await sim.pause(10_000, 'stopping', lifetime);
    const running = this.#running;
    if (!lifetime.alive) return;
    if (running === undefined) return this.kill();
    this.#running = undefined;
    running.replication.close();
    running.delayed.close();
    running.replicas.close();
    await running.logs.close(Number(this.#epoch)).catch((reason: unknown) => {
      if (lifetime.alive) throw reason; // Otherwise it was killed during the shutdown.
    });
    if (!lifetime.alive) return;
    this.#cleanShutdownEpoch = this.#epoch;
    this.#end();
    this.disk.kill();
  }

  /** Kills the process. Everything it wrote survives in the page cache. */
  kill(): void {
    this.sim.trace(`${this.id} is killed`);
    this.#end();
    this.disk.kill();
  }

  /** Cuts the power. Unsynced writes are kept, lost or torn. */
  crash(): void {
    this.sim.trace(`${this.id} loses power`);
    this.hasUnreportedLoss = true;
    this.#end();
    this.disk.crash();
  }

  #end(): void {
    this.lifetime.end();
    this.lifetime = new Lifetime();
    this.up = false;
    this.stopping = false;
    this.#running = undefined;
    this.mirrors.clear();
  }

  get #reachesController(): boolean {
    const links = this.links();
    return links.reaches(this.id, CONTROLLER) && links.reaches(CONTROLLER, this.id);
  }

  async #open(): Promise<void> {
    const { sim, lifetime, id } = this;
    const clock = sim.clockOf(lifetime);
    const random = new SimRandom(sim.seed + id * 104_729 + this.#incarnation * 7919);
    const logger = sim.loggerOf(`${id}`);
    const disk = this.disk.process();
    await disk.makeDir('/data');
    await disk.syncDir('/');
    const logs = await LogManager.open({
      disk,
      clock,
      crc32c,
      compression,
      logger,
      dir: '/data',
      config: { retentionCheckMs: 900 },
    });
    const store = {
      dir: logs.dir,
      space: () => logs.space(),
      knownWatermark: (identity: Parameters<LogManager['knownWatermark']>[0]) => logs.knownWatermark(identity),
      writeWatermarks: (known: Parameters<LogManager['writeWatermarks']>[0]) => logs.writeWatermarks(known),
      deleteLog: (identity: Parameters<LogManager['deleteLog']>[0]) => logs.deleteLog(identity),
      openLog: async (
        identity: Parameters<LogManager['openLog']>[0],
        config: Parameters<LogManager['openLog']>[1],
      ): Promise<Log> => {
        const log = await logs.openLog(identity, { ...config, segmentBytesMax: SEGMENT_BYTES_MAX });
        const mirror = await attachMirror(log);
        if (lifetime.alive) this.mirrors.set(`${identity.topicId} ${identity.partition}`, mirror);
        return log;
      },
    };
    const statics = { nodeId: id, values: CONFIG.statics.values };
    const replicas = new ReplicaManager({
      nodeId: id,
      clock,
      lagMaxMs: SETTINGS.lagMaxMs,
      statics,
      logs: store,
      logger,
    });
    const delayed = new Purgatory(clock);
    const flows = new ReplicaFlows(clock, statics, { windowMs: 1000, count: 11 });
    const fetches = new Fetches({
      clock,
      random,
      replicas,
      delayed,
      bytesMax: 1 << 20,
      memory: new MemoryBudget(1 << 24),
      sessionSlotsMax: 100,
      nearest: () => undefined,
    });
    await replicas.apply(fullDelta(this.#image), this.#image);
    const metrics = new BrokerMetrics();
    const metadata = { image: this.#image };
    const parts = {
      config: CONFIG,
      clock,
      random,
      logger,
      crc32c,
      compression,
      metrics,
      metadata,
      replicas,
      delayed,
      fetches,
      flows,
    };
    const replication = new Replication({
      nodeId: id,
      brokerEpoch: () => this.#epoch,
      peers: this.links().peersOf(id),
      controller: {
        request: (api, request, timeoutMs) =>
          this.links().request(id, CONTROLLER as NodeId, api, request, { timeoutMs, connectionName: 'controller' }),
      },
      replicas,
      clock,
      crc32c,
      logger,
      settings: SETTINGS,
      flow: flows.follower,
    });
    this.#running = { parts: parts as unknown as BrokerComponents, replicas, replication, delayed, logs };
  }

  /** Applies some of the next metadata records, after a short delay. */
  async #fetchMetadata(): Promise<void> {
    const { sim, lifetime, controller } = this;
    await sim.pause(200 + sim.random.below(METADATA_DELAY_US_MAX), `${this.id} fetches metadata`, lifetime);
    const from = this.#image.endOffset;
    if (!this.#reachesController || from === controller.records.length) return;
    const until = from + 1 + sim.random.below(controller.records.length - from);
    const { image, delta } = stepImage(this.#image, controller.records.slice(from, until), offset(until));
    await this.#running?.replicas.apply(delta, image);
    this.#image = image;
  }

  async #followMetadata(lifetime: Lifetime): Promise<void> {
    while (lifetime.alive) await this.#fetchMetadata();
  }

  async #sendHeartbeats(lifetime: Lifetime): Promise<void> {
    while (lifetime.alive) {
      await this.sim.pause(HEARTBEAT_MS * 1000, `${this.id} heartbeat`, lifetime);
      this.#heartbeat(false);
    }
  }

  /** Sends a heartbeat, and returns whether the controller allows the broker to shut down. */
  #heartbeat(wantShutDown: boolean): boolean {
    if (!this.#reachesController) return false;
    const { controller, sim, id } = this;
    try {
      const heartbeat = {
        brokerId: id,
        brokerEpoch: this.#epoch,
        currentMetadataOffset: this.#image.endOffset - 1,
        wantFence: false,
        wantShutDown,
        offlineLogDirs: [],
      };
      return controller.decide((state) => state.brokerHeartbeat(heartbeat, controller.liveness, sim.nowMs))
        .shouldShutDown;
    } catch {
      return false;
    }
  }
}

export interface Running {
  readonly parts: BrokerComponents;
  readonly replicas: ReplicaManager;
  readonly replication: Replication;
  readonly delayed: Purgatory;
  readonly logs: LogManager;
}

let connections = 0;

async function handle(
  api: AnyApi,
  apiVersion: number,
  body: unknown,
  parts: BrokerComponents,
  lifetime: Lifetime,
): Promise<unknown> {
  const handler = HANDLERS.find((each) => each.api.key === api.key);
  if (handler === undefined) throw new Error(`there is no handler for ${api.name}`);
  const closed = new AbortController();
  void lifetime.ended.then(() => closed.abort());
  const context = {
    apiVersion,
    correlationId: 1,
    clientId: null,
    clientHost: '/sim',
    listenerName: 'PLAINTEXT',
    connectionId: ++connections,
    closed: closed.signal,
  };
  try {
    return await handler.handle(body as never, parts, context);
  } catch (reason) {
    return handler.failed(body as never, reason as never, context);
  }
}
