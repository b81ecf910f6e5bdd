import { ApiError, type Clock, type Logger, type NodeId, type Timer, asError } from '@trunkline/kernel';
import { METADATA_TOPIC } from '@trunkline/broker-metadata';
import { DescribeQuorum } from '@trunkline/kafka-protocol';
import type { ControllerChannel } from '../peers/controller-channel.js';
import type { PeerResponse } from '../peers/peers.js';
import type { BrokerMetrics } from '../server/metrics.js';
import { StartFault } from '../core/start-fault.js';

export interface ClockSkewMonitorOptions {
  readonly nodeId: NodeId;
  readonly channel: ControllerChannel;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Receives `clockSkewMs`. */
  readonly metrics: BrokerMetrics;
  /** trunkline.clock.skew.max.ms */
  readonly skewMsMax: number;
  /** initial.broker.registration.timeout.ms */
  readonly joinMsMax: number;
}

/** The interval between checks while the node runs. */
const CHECK_INTERVAL_MS = 300_000;
const REQUEST_TIMEOUT_MS = 5_000;
/** A warning is logged above this share of the limit. */
const WARN_SHARE = 0.1;
const DESCRIBE_QUORUM = { topics: [{ topicName: METADATA_TOPIC, partitions: [{ partitionIndex: 0 }] }] };

/**
 * Compares this node's clock with the active controller's, which DescribeQuorum returns. Skew that a slow response
 * could explain is ignored, so the reported value is a lower bound.
 *
 * Time-based retention and records without a timestamp use the leader's clock. A broker with a badly skewed clock would
 * delete or keep the wrong records, so it does not start. A running broker only logs a warning.
 */
export class ClockSkewMonitor {
  /** Set if no controller responded to a check in time. */
  timeout: ApiError | undefined;
  readonly #options: ClockSkewMonitorOptions;
  #timer: Timer | undefined;
  #isClosed = false;

  constructor(options: ClockSkewMonitorOptions) {
    this.#options = options;
  }

  /** Rejects with a {@link StartFault} if the skew is too large. Sets {@link timeout} if no controller responds. */
  async start(): Promise<void> {
    const { skewMsMax, joinMsMax, metrics } = this.#options;
    const response = await this.#check(joinMsMax);
    if (response !== undefined && Math.abs(metrics.clockSkewMs) > skewMsMax) {
      const what = `synchronize both clocks with NTP, or raise trunkline.clock.skew.max.ms (${skewMsMax})`;
      throw new StartFault(`${response}, which exceeds the allowed clock skew; ${what}`);
    }
    this.#schedule();
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  #schedule(): void {
    if (this.#isClosed) return;
    this.#timer = this.#options.clock.after(
      CHECK_INTERVAL_MS,
      () => void this.#check(REQUEST_TIMEOUT_MS).then(() => this.#schedule()),
    );
  }

  /**
   * Measures the skew, warns if it is large, and returns a description. Undefined if it could not be measured. Never
   * rejects.
   */
  async #check(limitMs: number): Promise<string | undefined> {
    const { nodeId, clock, logger, metrics, skewMsMax } = this.#options;
    try {
      const { sentAtMs, topics } = await this.#describeQuorum(limitMs);
      const receivedAtMs = clock.nowMs();
      const { leaderId = -1, currentVoters = [] } = topics[0]?.partitions[0] ?? {};
      const leader = currentVoters.find(({ replicaId }) => replicaId === leaderId);
      const theirMs = Number(leader?.lastFetchTimestamp ?? -1n);
      if (theirMs < 0) return undefined;
      metrics.clockSkewMs = leaderId === nodeId ? 0 : skewOf(sentAtMs, theirMs, receivedAtMs);
      const { clockSkewMs } = metrics;
      const way = clockSkewMs < 0 ? 'behind' : 'ahead of';
      const why = `the clock of node ${nodeId} is ${Math.abs(clockSkewMs) / 1000} s ${way} that of node ${leaderId}, the active controller`;
      if (Math.abs(clockSkewMs) > WARN_SHARE * skewMsMax) logger.warn(why, { clockSkewMs });
      return why;
    } catch (reason) {
      logger.debug(`could not read the active controller's clock: ${asError(reason).message}`);
      return undefined;
    }
  }

  /** Each attempt is short, because a controller that loses power neither responds nor closes the connection. */
  async #describeQuorum(limitMs: number): Promise<PeerResponse<typeof DescribeQuorum> & { readonly sentAtMs: number }> {
    const { channel, clock } = this.#options;
    const deadlineMs = clock.monotonicMs() + limitMs;
    for (;;) {
      const sentAtMs = clock.nowMs();
      const timeoutMs = Math.min(REQUEST_TIMEOUT_MS, deadlineMs - clock.monotonicMs());
      try {
        return { ...(await channel.request(DescribeQuorum, DESCRIBE_QUORUM, timeoutMs)), sentAtMs };
      } catch (reason) {
        const isTimeout = reason instanceof ApiError && reason.code === 'REQUEST_TIMED_OUT';
        if (!isTimeout || this.#isClosed) throw reason;
        if (clock.monotonicMs() < deadlineMs) continue;
        this.timeout = reason;
        throw reason;
      }
    }
  }
}

/**
 * The minimum lead of our clock (negative if behind), given that the other clock showed `theirMs` between two of our
 * readings.
 */
export function skewOf(sentAtMs: number, theirMs: number, receivedAtMs: number): number {
  if (theirMs < sentAtMs) return sentAtMs - theirMs;
  return theirMs > receivedAtMs ? receivedAtMs - theirMs : 0;
}
