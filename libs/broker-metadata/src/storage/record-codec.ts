import { ApiError, concatBytes, type NodeId, type Crc32c } from '@trunkline/kernel';
import * as wire from '@trunkline/kafka-protocol';
import { buildBatch, type RecordBatch } from '@trunkline/kafka-records';
import {
  CONFIG_RESOURCE_TYPES,
  LEADER_RECOVERY_STATES,
  type ConfigResourceType,
  type LeaderRecoveryState,
  type MetadataRecord,
} from '../records.js';

/** The frame version that precedes the type of every metadata record. */
const FRAME_VERSION = 1;
const UNCHANGED_LEADER = -2;
const UNCHANGED_RECOVERY = -1;

type Kind = MetadataRecord['kind'];
type RecordOf<K extends Kind> = Extract<MetadataRecord, { kind: K }>;

/** Encodes and decodes one kind of record with its Kafka schema. */
interface RecordCodec<K extends Kind> {
  readonly key: number;
  /** The version that is written. All versions up to it can be read. */
  readonly version: number;
  write(writer: wire.Writer, record: RecordOf<K>): void;
  read(reader: wire.Reader, version: number): RecordOf<K>;
}

function codecOf<K extends Kind, T extends wire.AnyType>(
  message: wire.RecordMessage<T>,
  toWire: (record: RecordOf<K>) => wire.Encodable<T>,
  fromWire: (body: wire.Decoded<T>) => RecordOf<K>,
): RecordCodec<K> {
  const [, version] = message.versions;
  return {
    key: message.key,
    version,
    write: (writer, record) => message.write(writer, version, toWire(record)),
    read: (reader, storedVersion) => fromWire(message.read(reader, storedVersion)),
  };
}

const CODECS: { readonly [K in Kind]: RecordCodec<K> } = {
  topic: codecOf(
    wire.TopicRecord,
    ({ name, topicId }) => ({ name, topicId }),
    (body) => ({ kind: 'topic', ...body }),
  ),
  partition: codecOf(
    wire.PartitionRecord,
    ({ kind: _kind, eligibleLeaderReplicas, lastKnownElr, ...body }) => ({
      ...body,
      ...(eligibleLeaderReplicas.length > 0 && { eligibleLeaderReplicas }),
      ...(lastKnownElr.length > 0 && { lastKnownElr }),
    }),
    (body) => ({
      kind: 'partition',
      topicId: body.topicId,
      partitionId: body.partitionId,
      replicas: nodes(body.replicas),
      isr: nodes(body.isr),
      removingReplicas: nodes(body.removingReplicas),
      addingReplicas: nodes(body.addingReplicas),
      leader: body.leader as NodeId,
      leaderRecoveryState: recoveryState(body.leaderRecoveryState),
      leaderEpoch: body.leaderEpoch,
      partitionEpoch: body.partitionEpoch,
      directories: body.directories,
      eligibleLeaderReplicas: nodes(body.eligibleLeaderReplicas ?? []),
      lastKnownElr: nodes(body.lastKnownElr ?? []),
    }),
  ),
  'partition-change': codecOf(
    wire.PartitionChangeRecord,
    ({ kind: _kind, ...body }) => body,
    (body) => ({
      kind: 'partition-change',
      topicId: body.topicId,
      partitionId: body.partitionId,
      ...(body.isr && { isr: nodes(body.isr) }),
      ...(body.leader !== UNCHANGED_LEADER && { leader: body.leader as NodeId }),
      ...(body.replicas && { replicas: nodes(body.replicas) }),
      ...(body.removingReplicas && { removingReplicas: nodes(body.removingReplicas) }),
      ...(body.addingReplicas && { addingReplicas: nodes(body.addingReplicas) }),
      ...(body.leaderRecoveryState !== UNCHANGED_RECOVERY && {
        leaderRecoveryState: recoveryState(body.leaderRecoveryState),
      }),
      ...(body.directories && { directories: body.directories }),
      ...(body.eligibleLeaderReplicas && { eligibleLeaderReplicas: nodes(body.eligibleLeaderReplicas) }),
      ...(body.lastKnownElr && { lastKnownElr: nodes(body.lastKnownElr) }),
    }),
  ),
  'clear-elr': codecOf(
    wire.ClearElrRecord,
    ({ topicName }) => ({ topicName }),
    ({ topicName }) => ({ kind: 'clear-elr', topicName }),
  ),
  'remove-topic': codecOf(
    wire.RemoveTopicRecord,
    ({ topicId }) => ({ topicId }),
    ({ topicId }) => ({ kind: 'remove-topic', topicId }),
  ),
  config: codecOf(
    wire.ConfigRecord,
    ({ kind: _kind, ...body }) => body,
    (body) => ({ kind: 'config', ...body, resourceType: resourceType(body.resourceType) }),
  ),
  'register-broker': codecOf(
    wire.RegisterBrokerRecord,
    ({ kind: _kind, ...body }) => body,
    (body) => ({
      kind: 'register-broker',
      brokerId: body.brokerId as NodeId,
      incarnationId: body.incarnationId,
      brokerEpoch: body.brokerEpoch,
      endPoints: body.endPoints,
      features: body.features,
      rack: body.rack,
      fenced: body.fenced,
      inControlledShutdown: body.inControlledShutdown,
      logDirs: body.logDirs,
    }),
  ),
  'register-controller': codecOf(
    wire.RegisterControllerRecord,
    ({ kind: _kind, ...body }) => ({ ...body, zkMigrationReady: false }),
    ({ controllerId, incarnationId, endPoints, features }) => ({
      kind: 'register-controller',
      controllerId: controllerId as NodeId,
      incarnationId,
      endPoints,
      features,
    }),
  ),
  'broker-registration-change': codecOf(
    wire.BrokerRegistrationChangeRecord,
    ({ brokerId, brokerEpoch, fenced, inControlledShutdown, logDirs = [] }) => ({
      brokerId,
      brokerEpoch,
      fenced: fenced === undefined ? 0 : fenced ? 1 : -1,
      inControlledShutdown: inControlledShutdown === true ? 1 : 0,
      logDirs,
    }),
    (body) => ({
      kind: 'broker-registration-change',
      brokerId: body.brokerId as NodeId,
      brokerEpoch: body.brokerEpoch,
      ...(body.fenced !== 0 && { fenced: body.fenced > 0 }),
      ...(body.inControlledShutdown !== 0 && { inControlledShutdown: true }),
      ...(body.logDirs.length > 0 && { logDirs: body.logDirs }),
    }),
  ),
  'unregister-broker': codecOf(
    wire.UnregisterBrokerRecord,
    ({ brokerId, brokerEpoch }) => ({ brokerId, brokerEpoch }),
    ({ brokerId, brokerEpoch }) => ({ kind: 'unregister-broker', brokerId: brokerId as NodeId, brokerEpoch }),
  ),
  'feature-level': codecOf(
    wire.FeatureLevelRecord,
    ({ name, featureLevel }) => ({ name, featureLevel }),
    (body) => ({ kind: 'feature-level', ...body }),
  ),
  'producer-ids': codecOf(
    wire.ProducerIdsRecord,
    ({ kind: _kind, ...body }) => body,
    (body) => ({ kind: 'producer-ids', ...body, brokerId: body.brokerId as NodeId }),
  ),
  acl: codecOf(
    wire.AccessControlEntryRecord,
    ({ kind: _kind, ...body }) => body,
    (body) => ({ kind: 'acl', ...body }),
  ),
  'remove-acl': codecOf(
    wire.RemoveAccessControlEntryRecord,
    ({ id }) => ({ id }),
    ({ id }) => ({ kind: 'remove-acl', id }),
  ),
  'client-quota': codecOf(
    wire.ClientQuotaRecord,
    ({ kind: _kind, ...body }) => body,
    (body) => ({ kind: 'client-quota', ...body }),
  ),
  'scram-credential': codecOf(
    wire.UserScramCredentialRecord,
    ({ kind: _kind, ...body }) => body,
    // The bytes are copied, because a view would keep the whole batch in memory.
    ({ salt, storedKey, serverKey, ...body }) => ({
      kind: 'scram-credential',
      ...body,
      salt: Uint8Array.from(salt),
      storedKey: Uint8Array.from(storedKey),
      serverKey: Uint8Array.from(serverKey),
    }),
  ),
  'remove-scram-credential': codecOf(
    wire.RemoveUserScramCredentialRecord,
    ({ name, mechanism }) => ({ name, mechanism }),
    (body) => ({ kind: 'remove-scram-credential', ...body }),
  ),
  'no-op': codecOf(
    wire.NoOpRecord,
    () => ({}),
    () => ({ kind: 'no-op' }),
  ),
};

const BY_KEY: ReadonlyMap<number, RecordCodec<Kind>> = new Map(
  Object.values(CODECS).map((one) => [one.key, one as RecordCodec<Kind>]),
);

/** Encodes a record in Kafka's format: frame version, type and version as unsigned varints, then the body. */
export function encodeRecord(record: MetadataRecord): Uint8Array {
  const codec = CODECS[record.kind] as RecordCodec<Kind>;
  const writer = wire.sharedWriter;
  writer.begin();
  writer.unsignedVarint(FRAME_VERSION);
  writer.unsignedVarint(codec.key);
  writer.unsignedVarint(codec.version);
  codec.write(writer, record);
  return concatBytes(writer.finish());
}

/**
 * Decodes a record. Throws an ApiError: MALFORMED, or UNSUPPORTED_VERSION for a type or version from a newer release.
 */
export function decodeRecord(bytes: Uint8Array): MetadataRecord {
  const reader = new wire.Reader(bytes, 'metadata record');
  const frame = reader.unsignedVarint();
  if (frame !== FRAME_VERSION) throw reader.refuse(`framing version ${frame} is not ${FRAME_VERSION}`);
  const key = reader.unsignedVarint();
  const version = reader.unsignedVarint();
  const known = BY_KEY.get(key);
  if (known === undefined || version > known.version) {
    const what = `Metadata record type ${key}, version ${version}`;
    throw new ApiError('UNSUPPORTED_VERSION', `${what} is not supported; it was written by a newer version`);
  }
  const record = known.read(reader, version);
  if (reader.remaining > 0) throw reader.refuse(`${reader.remaining} trailing bytes`);
  return record;
}

/** Encodes records as one batch of the metadata log, with leader epoch 0. */
export function encodeBatch(
  records: readonly MetadataRecord[],
  baseOffset: number,
  timestampMs: number,
  crc32c: Crc32c,
): Uint8Array {
  const values = records.map((record) => ({ value: encodeRecord(record), timestampMs }));
  return buildBatch(values, { crc32c, baseOffset, leaderEpoch: 0 });
}

/** Decodes the metadata records of a batch. */
export function decodeBatch(batch: RecordBatch): readonly MetadataRecord[] {
  return [...batch.records()].map(({ value, offset }) => {
    if (value === null) throw new ApiError('CORRUPT_MESSAGE', `the record at offset ${offset} has no value`);
    return decodeRecord(value);
  });
}

function nodes(ids: readonly number[]): readonly NodeId[] {
  return ids as readonly NodeId[];
}

function recoveryState(state: number): LeaderRecoveryState {
  const known = Object.values(LEADER_RECOVERY_STATES).find((value) => value === state);
  if (known === undefined) throw new ApiError('MALFORMED', `${state} is not a valid leader recovery state`);
  return known;
}

function resourceType(type: number): ConfigResourceType {
  const known = Object.values(CONFIG_RESOURCE_TYPES).find((value) => value === type);
  if (known === undefined) throw new ApiError('MALFORMED', `${type} is not a valid config resource type`);
  return known;
}
