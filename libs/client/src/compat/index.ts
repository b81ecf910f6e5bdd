// What this library keeps for the queues of earlier releases. Other folders reach it only through this file.
export { LeaseConsumer } from './leases/lease-consumer.js';
export { resetLeases, supportsLeases } from './leases/lease-groups.js';
export type { LeaseConsumerOptions, LeaseConsumerStatus, LeaseRelease, LeaseStart } from './leases/lease-options.js';
export { LeasedRecord } from './leases/leased-record.js';
