export * from './acknowledgements.js';
export type { NamedSharedTopic, SharedTopic } from './membership/share-group-records.js';
export { SHARE_MEMBER_ID_LENGTH_MAX } from './membership/share-heartbeat.js';
export type * from './membership/share-requests.js';
export * from './record-selector.js';
export * from './share-partition.js';
export * from './share-state-codec.js';
export * from './share-state-records.js';
export * from './share-state-shard.js';
export { DELIVERY_STATE, type ShareProgress, type StateBatch } from './state-batches.js';
export {
  type LeaseChanges,
  type LeaseHolder,
  type RecordDetails,
  countOffsets,
  encodeEntry,
  replayEntries,
  JournalWriter,
  NO_KEY,
  JOURNAL_ENTRY_BYTES_MAX,
  type JournalAppend,
  type JournalOperation,
  type JournalPage,
  type LeaseAttachment,
  type LeaseMember,
  LeasePartition,
} from '../compat/index.js';
