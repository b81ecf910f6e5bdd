// What this library keeps for the queues of earlier releases. Other folders reach it only through this file.
export { LeaseGroup } from './lease-group.js';
export { MemoryLeaseSubscription } from './lease-subscription.js';
export { MemoryMoves } from './queue-moves.js';
