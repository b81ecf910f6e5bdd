// What this library keeps for the queues of earlier releases. Other folders reach it only through this file.
export { BrokerLeases, type BrokerLease } from './broker-leases.js';
export { importProgress, migrateToLeases, migrateToPartitions } from './lease-migration.js';
export { KafkaQueueMoves } from './queue-moves.js';
