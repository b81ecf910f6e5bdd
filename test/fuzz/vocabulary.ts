import { ZERO_UUID, utf8 } from '@trunkline/kernel';
import { type AnyType, type PrimitiveName, encodeAssignment, encodeSubscription } from '@trunkline/kafka-protocol';
import { hasVersion } from './mutate-fields.js';
import type { Round } from './round.js';
import { validBatch } from './valid-batches.js';

/** Plausible values, by the names of the fields that take them. `[]` marks the elements of a list. */
const PLAUSIBLE: readonly (readonly [fields: string, values: readonly unknown[]])[] = [
  ['name topic topicName topicNames[] topics[] subscribedTopicNames[]', ['a', 'a', 'b', 'c']],
  ['groupId groupIds[] groups[] groupsNames[] key coordinatorKeys[]', ['g', 'h']],
  ['transactionalId transactionalIds[] v3AndBelowTransactionalId', ['t', 't', null]],
  ['memberId', ['', 'AAAAAAAAAAAAAAAAAAAAAg']],
  ['groupInstanceId instanceId subscribedTopicRegex serverAssignor rackId clusterId cursor', [null, null, null, 'a']],
  ['protocolType', ['consumer']],
  ['timeoutMs sessionTimeoutMs rebalanceTimeoutMs transactionTimeoutMs leaseMs windowMs', [10_000]],
  ['maxBytes partitionMaxBytes responsePartitionLimit', [10_000]],
  ['maxRecords batchSize numPartitions count acks replicationFactor', [1, 1, 1, 2]],
  ['brokerId brokerIds[] replicas[] leaderId voterId nodeId controllerId', [1, 1, 2]],
  ['replicaId currentLeaderEpoch lastFetchedEpoch', [-1, -1, -1, 0]],
  ['timestamp', [-1, -2, -3, 0]],
  ['resourceType resourceTypeFilter', [2, 2, 3, 4, 32]],
  ['resourceName resourceNameFilter', ['a', 'g', '1', '']],
  ['resourcePatternType patternTypeFilter operation permissionType', [2, 3, 3, 4]],
  ['principal principalFilter', ['User:alice']],
  ['host hostFilter', ['*']],
  ['entityType', ['user', 'client-id']],
  ['entityName', ['alice', null]],
  ['ops.key', ['producer_byte_rate', 'consumer_byte_rate', 'controller_mutation_rate']],
  ['ops.value', [1000]],
  ['configs.name', ['retention.ms', 'segment.ms', 'max.message.bytes', 'cleanup.policy', 'log.retention.ms']],
  ['configs.value', ['60000', '60000', 'compact']],
  ['mechanism', [1, 2, 'PLAIN']],
  ['iterations', [4096]],
  ['metadata', [encodeSubscription(1, { topics: ['a'], userData: null, ownedPartitions: [] })]],
  ['assignment', [encodeAssignment(1, { assignedPartitions: [{ topic: 'a', partitions: [0] }], userData: null })]],
];

/** The fields of requests that refer to what a response has said, by the field of the response. */
const LEARNED: Readonly<Record<string, string>> = {
  topicId: 'topicId',
  memberId: 'memberId',
  memberEpoch: 'memberEpoch generationIdOrMemberEpoch',
  generationId: 'generationId generationIdOrMemberEpoch',
  producerId: 'producerId v3AndBelowProducerId',
  producerEpoch: 'producerEpoch v3AndBelowProducerEpoch',
  sessionId: 'sessionId',
  backupSessionId: 'backupSessionId',
  brokerEpoch: 'brokerEpoch',
  leaderEpoch: 'leaderEpoch',
};
const LEARNED_MAX = 3;

/** Generates valid messages from their schemas. It learns ids from responses, so that requests refer to live state. */
export class Vocabulary {
  readonly #plausible = new Map(
    PLAUSIBLE.flatMap(([fields, values]) => fields.split(' ').map((field) => [field, values] as const)),
  );
  readonly #learned = new Map<string, readonly unknown[]>();

  constructor(
    private readonly round: Round,
    private readonly nowMs: () => number,
    private readonly secret?: unknown,
  ) {}

  generate(type: AnyType, version: number, field = '', parent = ''): unknown {
    const { round } = this;
    const { shape } = type;
    const learned = round.chance(85) ? this.#learned.get(field) : undefined;
    const known = learned ?? this.#plausible.get(`${parent}.${field}`) ?? this.#plausible.get(field);
    const value = known && round.pick(known);
    if (value === null ? hasVersion(type.nullable, version) : fits(type, value)) return value;
    if (shape.kind === 'primitive') return this.#primitive(shape.name, type.fallback);
    if (shape.kind === 'array') {
      return Array.from({ length: round.pick([0, 1, 1, 1, 1, 2]) }, () =>
        this.generate(shape.of, version, `${field}[]`, field),
      );
    }
    const struct: Record<string, unknown> = {};
    for (const [name, inner] of Object.entries(shape.fields)) {
      if (!hasVersion(inner.versions, version) || (inner.tag !== undefined && round.chance(70))) continue;
      struct[name] = this.generate(inner, version, name, parent);
    }
    return struct;
  }

  /** Remembers the latest ids of a response, except `secret`. */
  learn(response: unknown): void {
    if (typeof response !== 'object' || response === null || response instanceof Uint8Array) return;
    if (Reflect.get(response, 'errorCode') > 0 && !('memberId' in response)) return;
    for (const [name, value] of Object.entries(response)) {
      if (typeof value === 'object') this.learn(value);
      else if (value !== this.secret && value !== ZERO_UUID && value !== '' && !(value < 0)) this.#add(name, value);
    }
  }

  #add(name: string, value: unknown): void {
    for (const field of LEARNED[name]?.split(' ') ?? []) {
      const known = this.#learned.get(field) ?? [];
      if (!known.includes(value)) this.#learned.set(field, [value, ...known].slice(0, LEARNED_MAX));
    }
  }

  #primitive(name: PrimitiveName, fallback: unknown): unknown {
    const { round } = this;
    if (name === 'records') return validBatch(round, this.nowMs(), round.chance(30) ? this.#producer() : {});
    if (fallback !== undefined && round.chance(70)) return fallback;
    if (name === 'bool') return round.chance(30);
    if (name === 'string') return 'a';
    if (name === 'bytes') return utf8('bytes');
    return name === 'uuid' ? ZERO_UUID : round.pick([0, 0, 0, 1]);
  }

  #producer() {
    const [producerId = 0n] = (this.#learned.get('producerId') ?? []) as bigint[];
    const [producerEpoch = 0] = (this.#learned.get('producerEpoch') ?? []) as number[];
    return { producerId, producerEpoch, baseSequence: this.round.below(2), isTransactional: this.round.chance(50) };
  }
}

function fits({ shape }: AnyType, value: unknown): boolean {
  if (shape.kind !== 'primitive') return false;
  if (shape.name === 'bytes') return value instanceof Uint8Array;
  if (typeof value === 'string') return shape.name === 'string' || (shape.name === 'uuid' && value.length === 22);
  return typeof value === 'bigint' ? shape.name === 'int64' : typeof value === 'number' && /\d$/.test(shape.name);
}
