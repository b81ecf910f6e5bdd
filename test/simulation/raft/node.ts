import { type Clock, type NodeId, type Timer, type Uuid } from '@trunkline/kernel';
import {
  type LogBatch,
  RaftHost,
  type RaftListener,
  type RaftOptions,
  type RaftRequest,
  type RaftResponse,
  type RaftStatus,
  type Role,
  type SnapshotId,
  type Voter,
  raftConfig,
} from '@trunkline/broker-raft';
import { Lifetime, type Simulator } from '../simulator.js';
import { RaftDisk, RaftDiskStorage, type MachineState } from './disk.js';
import type { RaftNetwork } from './network.js';

/** Observes the state machines of the nodes. */
export interface StateMachineObserver {
  applied(node: RaftSimNode, batch: LogBatch): void;
  restored(node: RaftSimNode, endOffset: number, state: MachineState): void;
  failed(node: RaftSimNode, reason: Error): void;
  snapshotTaken(node: RaftSimNode, endOffset: number, voters: readonly Voter[]): void;
}

export interface RaftSimNodeOptions {
  readonly id: NodeId;
  readonly sim: Simulator;
  readonly network: RaftNetwork;
  readonly observer: StateMachineObserver;
  readonly raft: Partial<RaftOptions>;
  /** The clock's speed relative to virtual time. An accurate clock has 1. */
  readonly clockRate: number;
}

/** The limit for a slow disk operation, not counting stalled syncs. */
const PACE_US_MAX = 500_000;

/** A Raft node with a disk and a drifting clock. Its process can crash, be suspended and restart. */
export class RaftSimNode {
  readonly id: NodeId;
  disk: RaftDisk;
  incarnation = 0;
  isSilent = false;
  role: Role | undefined;
  state: MachineState = { hash: 0, batches: 0 };
  applied = 0;
  #lifetime = new Lifetime();
  #host: RaftHost | undefined;
  #deferred: (() => void)[] | undefined;

  constructor(private readonly options: RaftSimNodeOptions) {
    this.id = options.id;
    this.disk = new RaftDisk(`dir-${options.id}` as Uuid);
  }

  get isUp(): boolean {
    return this.#host !== undefined;
  }

  get host(): RaftHost | undefined {
    return this.#host;
  }

  status(): RaftStatus | undefined {
    return this.#host?.status();
  }

  /** Calls `run` now, or when the suspended process resumes. Never calls it if the process exits first. */
  whenRunning(run: () => void): void {
    if (this.#deferred === undefined) run();
    else this.#deferred.push(run);
  }

  start(): void {
    if (this.#lifetime.alive && this.incarnation > 0) return;
    const { sim, network, raft, id } = this.options;
    const lifetime = new Lifetime();
    this.#lifetime = lifetime;
    this.incarnation += 1;
    this.applied = 0;
    this.state = { hash: 0, batches: 0 };
    this.role = undefined;
    sim.trace(`${id} starts`);
    const opening = RaftHost.open({
      config: raftConfig({
        clusterId: 'sim',
        self: { id, directoryId: this.disk.directoryId },
        random: sim.random,
        ...raft,
      }),
      storage: new RaftDiskStorage(this.disk, (act, usMax) => this.#pace(lifetime, act, usMax)),
      transport: network.transportOf(this, lifetime),
      listener: this.#listener(lifetime),
      clock: this.#clock(lifetime),
      logger: sim.loggerOf(`${id}`),
    });
    opening.then(
      (host) => {
        if (!lifetime.alive) return;
        this.#host = host;
        host.onFailed = (reason) => this.options.observer.failed(this, reason);
      },
      (reason: unknown) => this.options.observer.failed(this, reason as Error),
    );
  }

  /** Kills the process. With `losesPower`, unsynced batches may be lost too. */
  end(losesPower: boolean, isSilent: boolean): void {
    if (!this.#lifetime.alive) return;
    this.options.sim.trace(`${this.id} exits`);
    this.#lifetime.end();
    this.#host = undefined;
    this.#deferred = undefined;
    this.isSilent = isSilent;
    if (losesPower) this.disk.crash(this.options.sim.random);
    else for (const each of this.disk.log) each.durable = true;
    this.options.network.ended(this.id, isSilent);
  }

  wipe(directoryId: Uuid): RaftDisk {
    const old = this.disk;
    this.disk = new RaftDisk(directoryId);
    if (directoryId !== old.directoryId) return old;
    // The invariants must remember the durable batches, because a majority may have counted them.
    this.disk.damaged = [...old.damaged, ...old.log.flatMap(({ batch, durable }) => (durable ? [batch] : []))];
    this.disk.reusesDirectoryId = true;
    return old;
  }

  suspend(ms: number): void {
    if (this.#deferred !== undefined || !this.isUp) return;
    const deferred: (() => void)[] = [];
    this.#deferred = deferred;
    this.options.sim.schedule(ms * 1000, `${this.id} resumes`, this.#lifetime, () => {
      this.#deferred = undefined;
      for (const run of deferred) run();
    });
  }

  handle(request: RaftRequest, respond: (response: RaftResponse) => void): void {
    const lifetime = this.#lifetime;
    this.whenRunning(() => {
      this.#host?.handle(request).then(
        (response) => {
          if (lifetime.alive) respond(response);
        },
        () => {},
      );
    });
  }

  takeSnapshot(): boolean {
    const host = this.#host;
    if (host === undefined || this.applied <= (host.status().snapshots.at(-1)?.endOffset ?? 0)) return false;
    const { id, voters } = host.snapshotAt(this.applied as SnapshotId['endOffset']);
    this.options.observer.snapshotTaken(this, this.applied, voters);
    this.disk.putSnapshot(id, voters, this.state);
    host.snapshotTaken(id);
    return true;
  }

  #listener(lifetime: Lifetime): RaftListener {
    const { observer, sim } = this.options;
    return {
      snapshot: async ({ endOffset }) => {
        const found = this.disk.snapshots.find(({ id }) => id.endOffset === endOffset);
        if (found === undefined) throw new Error(`there is no snapshot ${endOffset}`);
        this.state = found.state;
        this.applied = endOffset;
        observer.restored(this, endOffset, found.state);
      },
      committed: async (batches) => {
        for (const batch of batches) {
          observer.applied(this, batch);
          this.applied = batch.baseOffset + batch.count;
          this.state = { hash: chainedHash(this.state.hash, batch), batches: this.state.batches + 1 };
        }
        if (sim.random.chance(5)) await this.#pace(lifetime, 'apply', 20_000);
      },
      roleChanged: (role) => {
        this.role = role;
        sim.trace(`${this.id} is ${role.kind} e${role.epoch}${role.isReady ? ' ready' : ''}`);
      },
    };
  }

  #pace(lifetime: Lifetime, act: string, usMax: number): Promise<void> {
    const { random } = this.options.sim;
    const { slowness, stallUsMax } = this.disk;
    const paceUs = Math.min((random.chance(2) ? usMax * 20 : random.below(usMax)) * slowness, PACE_US_MAX);
    const us = act === 'sync' && stallUsMax > 0 ? paceUs + random.below(stallUsMax) : paceUs;
    return new Promise((resolve) => {
      this.options.sim.schedule(us, `${this.id} ${act}`, lifetime, () => this.whenRunning(resolve));
    });
  }

  #clock(lifetime: Lifetime): Clock {
    const { sim, clockRate, id } = this.options;
    const monotonicMs = (): number => 1000 * id + sim.nowMs * clockRate;
    return {
      monotonicMs,
      nowMs: () => Math.floor(monotonicMs()),
      after: (delayMs, run): Timer => {
        let isCancelled = false;
        const event = sim.schedule((delayMs * 1000) / clockRate, `${id} timer`, lifetime, () =>
          this.whenRunning(() => {
            if (!isCancelled) run();
          }),
        );
        return {
          cancel: () => {
            isCancelled = true;
            event.cancelled = true;
          },
        };
      },
    };
  }
}

/** The hash of the state after applying one more batch. */
export function chainedHash(before: number, { baseOffset, epoch, bytes }: LogBatch): number {
  let hash = Math.imul(before ^ baseOffset, 0x01000193) ^ Math.imul(epoch + 1, 0x9e3779b1);
  for (const byte of bytes) hash = Math.imul(hash ^ byte, 0x01000193);
  return hash >>> 0;
}
