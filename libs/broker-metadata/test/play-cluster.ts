import { ApiError, ZERO_UUID, type Decision, type NodeId, type Uuid } from '@trunkline/kernel';
import { BrokerLiveness } from '../src/controller/nodes/broker-liveness.js';
import { RESERVED_DIRECTORIES } from '../src/controller/nodes/directories.js';
import type { BrokerImage, PartitionImage, TopicImage } from '../src/image/image.js';
import type { MetadataRecord } from '../src/records.js';
import { listReassignments } from '../src/controller/partitions/reassignments.js';
import { ControllerFixture, newTopic, registration, staticConfig } from './fixture.js';
import { formatRecord } from './play.js';

/** A session timeout of three seconds, with a grace period of 300 ms. */
export const LIVENESS = { sessionTimeoutMs: 3000, lostGraceMs: 300, takeoverMs: 1500 };

/**
 * Runs a script of cluster events against a controller, and returns a transcript of its decisions. `at` sets the clock.
 */
export function playCluster(script: string, settings: Readonly<Record<string, string>> = {}): string {
  return new ClusterPlay(settings).play(script);
}

class ClusterPlay {
  readonly #fixture: ControllerFixture;
  readonly #lines: string[] = [];
  readonly #names = new Map<Uuid, string>();
  #liveness = new BrokerLiveness(LIVENESS);
  #nowMs = 0;

  constructor(settings: Readonly<Record<string, string>>) {
    this.#fixture = new ControllerFixture(1, staticConfig(settings));
  }

  play(script: string): string {
    for (const command of script.split('\n').map((line) => line.trim())) {
      if (command === '') continue;
      this.#lines.push(`> ${command}`);
      try {
        this.#run(command.split(/\s+/));
      } catch (reason) {
        if (!(reason instanceof ApiError)) throw reason;
        this.#lines.push(`  rejected ${reason.message}`);
      }
    }
    return this.#lines.join('\n');
  }

  #run([verb = '', ...args]: readonly string[]): void {
    const { controller, image } = this.#fixture;
    const [first = '', ...rest] = args;
    switch (verb) {
      case 'cluster':
        for (const id of args.map(Number)) {
          this.#quietly(() => this.#register(id));
          this.#quietly(() => this.#heartbeat(id));
        }
        return;
      case 'register':
        return this.#register(Number(first), rest[0]);
      case 'heartbeat':
        return this.#heartbeat(Number(first), ...rest);
      case 'at':
        this.#nowMs = Number(first);
        return;
      case 'lost':
        return this.#liveness.lost(Number(first) as NodeId, this.#nowMs);
      case 'refused':
        return this.#liveness.refused(Number(first) as NodeId, this.#nowMs);
      case 'expire':
        return this.#commit(controller.fenceExpiredBrokers(this.#liveness, this.#nowMs));
      case 'fence': {
        const ids = args.map((id) => Number(id) as NodeId);
        for (const id of ids) this.#liveness.forget(id);
        return this.#commit(controller.fenceBrokers(ids));
      }
      case 'takeover': {
        const unfenced = [...image.brokers.values()].filter(({ fenced }) => !fenced).map(({ id }) => id);
        this.#liveness = new BrokerLiveness(LIVENESS, unfenced, this.#nowMs);
        return;
      }
      case 'unregister':
        return this.#commit(controller.unregisterBroker(Number(first) as NodeId));
      default:
        return this.#partitions(verb, args);
    }
  }

  #partitions(verb: string, [first = '', ...rest]: readonly string[]): void {
    const { controller } = this.#fixture;
    switch (verb) {
      case 'create':
        return this.#create(first, rest);
      case 'isr':
        return this.#isr(first, rest);
      case 'elect': {
        const partitions = rest[0] === 'all' ? undefined : rest.map((name) => topicPartitions(name));
        return this.#commit(
          controller.electLeaders({ type: first === 'unclean' ? 'unclean' : 'preferred', partitions }),
        );
      }
      case 'balance':
        return this.#commit(controller.balanceLeaders());
      case 'unclean-round':
        return this.#commit(controller.electUncleanLeaders());
      case 'reassign':
        return this.#reassign(first, rest);
      case 'assign':
        return this.#assign(Number(first), rest);
      case 'reassigning':
        for (const { topic, partition } of listReassignments(this.#fixture.image.topics, undefined)) {
          this.#lines.push(`  ${topic}-${partition.index} ${stateOf(partition)}`);
        }
        return;
      case 'set': {
        const [name = '', value = ''] = rest;
        const resource = first === 'brokers' ? { type: 4 as const, name: '' } : { type: 2 as const, name: first };
        const changes = [{ name, operation: 'set' as const, value }];
        return this.#commit(controller.alterConfigs([{ resource, mode: 'incremental', changes }]));
      }
      case 'cordon': {
        const changes = [{ name: 'cordoned.log.dirs', operation: 'set' as const, value: '*' }];
        const resource = { type: 4 as const, name: first };
        return this.#commit(controller.alterConfigs([{ resource, mode: 'incremental', changes }]));
      }
      case 'show': {
        const [topic, partition] = this.#find(first);
        this.#lines.push(`  ${topic.name}-${partition.index} ${stateOf(partition)}`);
        return;
      }
      default:
        throw new Error(`no such command: ${verb}`);
    }
  }

  /**
   * `register 2`. Options: `clean` proves a clean shutdown, `old-copy` presents an older proof, `again` reuses the
   * incarnation, and `blank` has a new disk. The other options make the registration invalid.
   */
  #register(id: number, how = ''): void {
    const { controller, random, image } = this.#fixture;
    const before = image.brokers.get(id as NodeId);
    const fresh = registration(id, random);
    const known = before && { logDirs: how === 'blank' ? fresh.logDirs : before.logDirs };
    const isProof = how === 'clean' || how === 'old-copy';
    const proof = isProof && before && { previousBrokerEpoch: before.epoch - (how === 'clean' ? 0n : 1n) };
    const same = how === 'again' && before && { incarnationId: before.incarnationId };
    const [disk = RESERVED_DIRECTORIES.lost] = fresh.logDirs;
    const disks: Readonly<Record<string, readonly Uuid[]>> = {
      'two-disks': [disk, random.uuid()],
      'no-disks': [],
      'same-disks': [disk, disk],
      'reserved-disk': [RESERVED_DIRECTORIES.lost],
      'disks-of-1': image.brokers.get(1 as NodeId)?.logDirs ?? [],
    };
    const other = { ...(disks[how] && { logDirs: disks[how] }), ...(how === 'old-build' && { features: [] }) };
    const context = { liveness: this.#liveness, nowMs: this.#nowMs };
    const request = { ...fresh, ...known, ...proof, ...same, ...other, heartbeats: true };
    this.#commit(controller.registerBroker(request, context));
  }

  /** `heartbeat 2`. Options: `stop`, `fence`, `failed` (a directory), and `behind` (its metadata offset lags). */
  #heartbeat(id: number, ...wants: readonly string[]): void {
    const broker = this.#broker(id);
    const beat = {
      brokerId: broker.id,
      brokerEpoch: wants.includes('stale') ? 0n : broker.epoch,
      currentMetadataOffset: wants.includes('behind') ? Number(broker.epoch) - 1 : this.#fixture.records.length - 1,
      wantFence: wants.includes('fence'),
      wantShutDown: wants.includes('stop'),
      offlineLogDirs: wants.includes('failed') ? broker.logDirs.slice(0, 1) : [],
    };
    this.#commit(this.#fixture.controller.brokerHeartbeat(beat, this.#liveness, this.#nowMs));
  }

  /** `create orders 1,2,3 2,3,1`: the replicas of each partition. */
  #create(name: string, replicaLists: readonly string[]): void {
    const assignments = replicaLists.map((entry, partitionIndex) => ({ partitionIndex, brokerIds: numbers(entry) }));
    this.#commit(this.#fixture.controller.createTopics([newTopic(name, { assignments })]));
  }

  /** `isr orders-0 1,2`: the leader proposes an ISR. With `as 2` another broker does; `late` uses an older epoch. */
  #isr(name: string, [members = '', ...args]: readonly string[]): void {
    const [topic, partition] = this.#find(name);
    const sender = args[0] === 'as' ? (Number(args[1]) as NodeId) : partition.leader;
    const by = (word: string, amount: number): number => (args.includes(word) ? amount : 0);
    const newIsr = numbers(members).map((id) => ({
      brokerId: id as NodeId,
      brokerEpoch: args.includes('unknown-epochs') ? -1n : this.#broker(id).epoch - BigInt(by('old-epoch', 1)),
    }));
    const proposal = {
      partitionIndex: partition.index,
      leaderEpoch: partition.leaderEpoch + by('ahead', 1) - by('fenced', 1),
      partitionEpoch: partition.partitionEpoch - by('late', 1),
      newIsr,
      leaderRecoveryState: by('recovering', 1) + by('nonsense', 7),
    };
    const topics = [{ topicId: topic.id, partitions: [proposal] }];
    const { epoch: brokerEpoch } = this.#broker(sender);
    const decision = this.#fixture.controller.alterPartitions({ brokerId: sender, brokerEpoch, topics });
    this.#commit({
      records: decision.records,
      response: decision.response.topics.flatMap(({ partitions }) => partitions),
    });
  }

  /** `reassign orders-0 4,5,6` or `reassign orders-0 cancel`. `any-factor` allows the replication factor to change. */
  #reassign(name: string, [target = '', ...args]: readonly string[]): void {
    const [topic, index] = split(name);
    const replicas = target === 'cancel' ? null : numbers(target);
    const topics = [{ topic, partitions: [{ partitionIndex: index, replicas }] }];
    const allowReplicationFactorChange = args.includes('any-factor');
    this.#commit(this.#fixture.controller.alterReassignments({ allowReplicationFactorChange, topics }));
  }

  /**
   * `assign 1 first orders-0 orders-1` reports the directory of replicas. `failed` reports the reserved lost directory.
   */
  #assign(id: number, [which = '', ...names]: readonly string[]): void {
    const { epoch: brokerEpoch, id: brokerId, logDirs } = this.#broker(id);
    const directory = which === 'failed' ? RESERVED_DIRECTORIES.lost : logDirs[which === 'first' ? 0 : 1];
    const topics = names.map((name) => {
      const [topic, index] = split(name);
      return { topicId: this.#fixture.image.topics.byName(topic)?.id ?? ZERO_UUID, partitions: [index] };
    });
    const directories = [{ id: directory ?? RESERVED_DIRECTORIES.lost, topics }];
    this.#commit(this.#fixture.controller.assignReplicasToDirs({ brokerId, brokerEpoch, directories }));
  }

  #commit(decision: Decision<MetadataRecord, unknown>): void {
    for (const record of decision.records) {
      if (record.kind === 'topic') this.#names.set(record.topicId, record.name);
      this.#lines.push(`  ${formatRecord(record, this.#names)}`);
    }
    this.#fixture.commit(decision);
    this.#lines.push(...formatResponse(decision.response).map((response) => `  response ${response}`));
  }

  #quietly(run: () => void): void {
    const count = this.#lines.length;
    run();
    this.#lines.length = count;
  }

  #broker(id: number): BrokerImage {
    const broker = this.#fixture.image.brokers.get(id as NodeId);
    if (broker === undefined) throw new Error(`no broker ${id}`);
    return broker;
  }

  #find(name: string): readonly [TopicImage, PartitionImage] {
    const [topicName, index] = split(name);
    const topic = this.#fixture.image.topics.byName(topicName);
    const partition = topic?.partitions[index];
    if (topic === undefined || partition === undefined) throw new Error(`no partition ${name}`);
    return [topic, partition];
  }
}

function stateOf({ replicas, isr, elr, lastKnownElr, leader, ...rest }: PartitionImage): string {
  const { leaderEpoch, partitionEpoch, leaderRecoveryState, addingReplicas, removingReplicas } = rest;
  const list = (word: string, ids: readonly number[]): readonly string[] =>
    ids.length > 0 ? [`${word} ${ids.join()}`] : [];
  return [
    leader === -1 ? 'leader none' : `leader ${leader}`,
    `e${leaderEpoch}.${partitionEpoch}`,
    `replicas ${replicas.join()}`,
    `isr ${isr.length === 0 ? 'none' : isr.join()}`,
    ...list('elr', elr),
    ...list('last leader', lastKnownElr),
    ...list('adding', addingReplicas),
    ...list('removing', removingReplicas),
    ...(leaderRecoveryState === 1 ? ['recovering'] : []),
  ].join(' ');
}

function formatResponse(response: unknown): readonly string[] {
  if (!Array.isArray(response)) {
    if (response === undefined || typeof response === 'boolean') return [];
    const fields = Object.entries(response as Record<string, unknown>).filter(([, value]) => value !== false);
    return [
      fields.map(([name, value]) => (value === true ? name : `${name} ${String(value)}`)).join(' ') || 'no flags',
    ];
  }
  return response.flatMap((one: { readonly error?: ApiError; readonly partition?: PartitionImage } | number) => {
    if (typeof one === 'number') return [];
    if (one.error !== undefined) return [one.error.message];
    return one.partition === undefined ? [] : [stateOf(one.partition)];
  });
}

function topicPartitions(name: string): { readonly topic: string; readonly partitions: readonly number[] } {
  const [topic, index] = split(name);
  return { topic, partitions: [index] };
}

function split(name: string): readonly [string, number] {
  const dash = name.lastIndexOf('-');
  return [name.slice(0, dash), Number(name.slice(dash + 1))];
}

function numbers(text: string): readonly number[] {
  return text.split(',').map(Number);
}
