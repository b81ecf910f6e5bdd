import { StallDetector } from '@trunkline/bus/engine';
import { alignedClock } from '@trunkline/kernel';
import { RENEW_LEASES, RENEW_MEMBERS } from '../batched-scripts.js';
import { BatchedScript } from '../connection/batched-script.js';
import type { Connection } from '../connection/connection.js';
import type { RedisSettings } from '../options.js';
import { SharedInterval } from '../shared-interval.js';

/** A lease lasts for this fraction of `leaseMs`, so that a takeover completes within `leaseMs`. */
const LEASE_FRACTION = 0.75;

/** How many times memberships and leases are renewed per `leaseMs`. */
const RENEWALS_PER_LEASE = 5;

/** The heartbeat that all group members of an engine share. They add their renewals to its batches at every tick. */
export class Heartbeat {
  /** How long a membership or lease lasts in Redis. */
  readonly durationMs: number;
  readonly members: BatchedScript;
  readonly leases: BatchedScript;
  readonly stalls: StallDetector;
  readonly interval: SharedInterval;

  constructor(connection: Connection, { clock, leaseMs }: RedisSettings) {
    const intervalMs = Math.floor(leaseMs / RENEWALS_PER_LEASE);
    this.durationMs = Math.floor(leaseMs * LEASE_FRACTION);
    this.members = new BatchedScript(connection, RENEW_MEMBERS, [this.durationMs, intervalMs]);
    this.leases = new BatchedScript(connection, RENEW_LEASES, [this.durationMs]);
    this.stalls = new StallDetector(alignedClock(clock), leaseMs);
    this.interval = new SharedInterval(clock, intervalMs);
  }

  close(): void {
    this.stalls.close();
  }
}
