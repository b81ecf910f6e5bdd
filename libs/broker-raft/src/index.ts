export { raftConfig, type RaftConfig, type RaftOptions } from './config.js';
export type { Effects, Input, Role } from './effects.js';
export { INITIAL_HARD_STATE, type HardState } from './hard-state.js';
export {
  endOf,
  type ControlRecord,
  type EpochStart,
  type LogBatch,
  type LogShape,
  type SnapshotId,
  type VotersAt,
} from './log-batch.js';
export * from './messages.js';
export type { RaftListener, RaftStorage, RaftTransport, SnapshotPiece, StoredRaft, Unanswered } from './ports.js';
export type { RaftStatus, ReplicaProgress } from './status.js';
export { isSame, type Endpoint, type Peer, type ReplicaKey, type Voter } from './voters.js';
export { RaftHost, type RaftHostOptions } from './host.js';
export { Raft } from './raft.js';
