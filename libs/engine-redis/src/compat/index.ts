// What this library keeps for the queues of earlier releases. Other folders reach it only through this file.
export { LeasingSubscription } from './leases/leasing-subscription.js';
export { GroupSharing } from './leases/sharing.js';
export { hasPlainTraces } from './moves/plain-traces.js';
export { RedisQueueMoves } from './moves/queue-moves.js';
