import { StallDetector } from '@trunkline/bus/engine';
import { type Clock, alignedClock } from '@trunkline/kernel';
import { RENEW_LEASES, RENEW_MEMBERS } from '../batched-scripts.js';
import { BatchedScript } from '../connection/batched-script.js';
import type { Connection } from '../connection/connection.js';
import type { Keys } from '../keys.js';
import type { RedisSettings } from '../options.js';
import { SharedInterval } from '../shared-interval.js';
import { ProcessHeartbeat } from './process-heartbeat.js';

/** A lease lasts for this fraction of `leaseMs`, so that a takeover completes within `leaseMs`. */
const LEASE_FRACTION = 0.75;

/** How many times memberships and leases are renewed per `leaseMs`. */
const RENEWALS_PER_LEASE = 5;

/** A process expires after this many heartbeats. Its peers notice that one heartbeat later, within `leaseMs`. */
const RENEWALS_PER_PROCESS = 3;

/** How long a rest lasts, in multiples of `leaseMs`. */
const LEASES_PER_REST = 2;

/**
 * Ends the expiry time of a resting member, which makes it a fraction. A late expiry alone would not identify one,
 * because its process may have a longer `graceMs`.
 */
const RESTING_SUFFIX = '.5';

/** The heartbeat that all group members of an engine share. They add their renewals to its batches at every tick. */
export class Heartbeat {
  readonly clock: Clock;
  /** How long a membership or lease lasts in Redis. */
  readonly durationMs: number;
  /** The time between the renewals of a resting member. */
  readonly restMs: number;
  readonly members: BatchedScript;
  readonly restingMembers: BatchedScript;
  readonly leases: BatchedScript;
  readonly stalls: StallDetector;
  readonly interval: SharedInterval;
  readonly process: ProcessHeartbeat;

  constructor(connection: Connection, keys: Keys, { clock, leaseMs }: RedisSettings) {
    const intervalMs = Math.floor(leaseMs / RENEWALS_PER_LEASE);
    this.clock = alignedClock(clock);
    this.durationMs = Math.floor(leaseMs * LEASE_FRACTION);
    this.restMs = intervalMs * RENEWALS_PER_LEASE * LEASES_PER_REST;
    this.members = new BatchedScript(connection, RENEW_MEMBERS, [this.durationMs, intervalMs, '']);
    const restingArgs = [this.restMs + this.durationMs, intervalMs, RESTING_SUFFIX];
    this.restingMembers = new BatchedScript(connection, RENEW_MEMBERS, restingArgs);
    this.leases = new BatchedScript(connection, RENEW_LEASES, [this.durationMs]);
    this.stalls = new StallDetector(this.clock, leaseMs);
    this.interval = new SharedInterval(clock, intervalMs);
    this.process = new ProcessHeartbeat(connection, keys.processes, this.interval, RENEWALS_PER_PROCESS * intervalMs);
  }

  close(): void {
    this.stalls.close();
  }
}
