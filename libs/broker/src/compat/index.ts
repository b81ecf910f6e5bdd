// What this library keeps for the queues of earlier releases. Other folders reach it only through this file.
export { leaseFetch } from './handlers/30000-lease-fetch.js';
export { leaseReset } from './handlers/30001-lease-reset.js';
export { leaseState } from './handlers/30002-lease-state.js';
export { earlierClients } from './handlers/30031-earlier-clients.js';
export { queueMove } from './handlers/30032-queue-move.js';
export { withLeaseQuota } from './leases/lease-quota.js';
export { requestJournal } from './leases/lease-state-rpc.js';
export type { MoveComponents } from './moves/dependencies.js';
export { formerPartitions } from './moves/former-partitions.js';
export { runMoveOperation } from './moves/move-operations.js';
