import { KafkaError } from '../error.js';
import type { Assignor } from './assignors/assignor.js';
import { cooperativeStickyAssignor } from './assignors/sticky-assignor.js';

/** Options of a group member. Kafka's names are in brackets. */
export interface GroupOptions {
  /** [group.id] A string of 1 to 32,767 bytes. */
  readonly groupId: string;
  /** The topics to subscribe to. Set either this or `pattern`. */
  readonly topics?: readonly string[];
  /**
   * Subscribes to topics whose full name matches; internal topics never do. With the `consumer` protocol the broker
   * matches, using RE2 syntax. With `classic` each member matches, using JavaScript syntax.
   */
  readonly pattern?: string | RegExp;
  /** [group.protocol] `classic` (every broker) or `consumer` (KIP-848, Kafka 4.0 and later). Default: `classic`. */
  readonly protocol?: 'classic' | 'consumer';
  /**
   * [group.instance.id] Makes the member static (KIP-345): it keeps its partitions if it restarts within its session.
   * Default: none.
   */
  readonly instanceId?: string | undefined;
  /** [client.rack] Default: none. */
  readonly rack?: string | undefined;
  /**
   * [session.timeout.ms] After this long without contact, the group removes the member and the member treats its
   * partitions as lost. Default: 45,000 ms.
   */
  readonly sessionTimeoutMs?: number;
  /**
   * How long Trunkline's broker keeps the member while it is silent but connected, up to a day. On every broker, the member
   * then keeps its partitions until it is fenced, and reports an overdue session to `onOverdue`. Classic protocol only.
   * @internal
   */
  readonly leaseMs?: number | undefined;
  /**
   * With `leaseMs`, on a broker without leases: the session timeout to join with. If the broker rejects it, the member
   * tries shorter ones, down to `sessionTimeoutMs`.
   * @internal
   */
  readonly preferredSessionMs?: number | undefined;
  /** [max.poll.interval.ms] How long the member may take to revoke partitions in a rebalance. Default: 300,000 ms. */
  readonly rebalanceTimeoutMs?: number;
  /** [heartbeat.interval.ms] Classic protocol only. Default: 3,000 ms or a third of the session, whichever is less. */
  readonly heartbeatMs?: number;
  /**
   * How long to wait for `onRevoked`, or `Infinity`. Default: 60,000 ms. It is capped at `rebalanceTimeoutMs`, except for classic
   * members whose assignors are all cooperative: they keep joining rebalances while revoking, so no other member waits
   * for them.
   */
  readonly revokeTimeoutMs?: number;
  /** [partition.assignment.strategy] Classic protocol only, in order of preference. Default: `cooperative-sticky`. */
  readonly assignors?: readonly Assignor[];
  /** [group.remote.assignor] `consumer` protocol only: `uniform` or `range`. Default: the broker's choice. */
  readonly serverAssignor?: string | undefined;
  /**
   * [isolation.level] With `read_committed`, reading committed offsets waits for open transactions (KIP-447). Default:
   * `read_uncommitted`.
   */
  readonly isolationLevel?: 'read_uncommitted' | 'read_committed';
  /** [default.api.timeout.ms] How long commits and committed-offset lookups are retried. Default: 60,000 ms. */
  readonly commitTimeoutMs?: number;
  /** [metadata.max.age.ms] How often `pattern` is matched against the existing topics. Default: 300,000 ms. */
  readonly patternRefreshMs?: number;
  /** [retry.backoff.ms] Delay after a failure; doubles with each further failure. Default: 100 ms. */
  readonly retryBackoffMs?: number;
  /** [retry.backoff.max.ms] Upper bound of the backoff. Default: 1,000 ms. */
  readonly retryBackoffMaxMs?: number;
}

/** The validated options with defaults applied. */
export interface GroupSettings {
  readonly groupId: string;
  readonly topics: readonly string[];
  readonly pattern: string | RegExp | undefined;
  readonly protocol: 'classic' | 'consumer';
  readonly instanceId: string | undefined;
  readonly rack: string | undefined;
  readonly sessionTimeoutMs: number;
  readonly leaseMs?: number | undefined;
  readonly preferredSessionMs?: number | undefined;
  readonly rebalanceTimeoutMs: number;
  readonly heartbeatMs: number;
  readonly revokeTimeoutMs: number;
  readonly assignors: readonly Assignor[];
  readonly serverAssignor: string | undefined;
  readonly isolationLevel: 'read_uncommitted' | 'read_committed';
  readonly commitTimeoutMs: number;
  readonly patternRefreshMs: number;
  readonly retryBackoffMs: number;
  readonly retryBackoffMaxMs: number;
}

export const GROUP_DEFAULTS = {
  protocol: 'classic',
  sessionTimeoutMs: 45_000,
  rebalanceTimeoutMs: 300_000,
  heartbeatMs: 3_000,
  revokeTimeoutMs: 60_000,
  assignors: [cooperativeStickyAssignor],
  isolationLevel: 'read_uncommitted',
  commitTimeoutMs: 60_000,
  patternRefreshMs: 300_000,
  retryBackoffMs: 100,
  retryBackoffMaxMs: 1_000,
} as const satisfies Partial<GroupSettings>;

const TIMES = [
  'sessionTimeoutMs',
  'rebalanceTimeoutMs',
  'heartbeatMs',
  'revokeTimeoutMs',
  'commitTimeoutMs',
  'patternRefreshMs',
  'retryBackoffMs',
  'retryBackoffMaxMs',
] as const;

/** The largest delay that fits the wire's int32. */
const TIME_MAX_MS = 2_147_483_647;

/** Applies the defaults and freezes the result. Throws MISUSE with the option, its value and the allowed values. */
export function groupSettings(options: GroupOptions): GroupSettings {
  const { topics = [], pattern, instanceId, rack, serverAssignor, ...others } = options;
  const { revokeTimeoutMs, rebalanceTimeoutMs, protocol, assignors } = { ...GROUP_DEFAULTS, ...options };
  const isWaitedFor = protocol === 'consumer' || assignors.some((assignor) => assignor.protocol !== 'cooperative');
  const settings: GroupSettings = {
    ...GROUP_DEFAULTS,
    ...others,
    topics: [...new Set(topics)].toSorted(),
    pattern,
    instanceId,
    rack,
    serverAssignor,
    revokeTimeoutMs: isWaitedFor ? Math.min(revokeTimeoutMs, rebalanceTimeoutMs) : revokeTimeoutMs,
    heartbeatMs: options.heartbeatMs ?? defaultHeartbeatMs(options.sessionTimeoutMs),
  };
  checkNames(settings);
  for (const option of TIMES) checkTime(option, settings[option]);
  if (settings.protocol === 'classic') checkClassic(settings);
  return Object.freeze(settings);
}

function defaultHeartbeatMs(sessionTimeoutMs: number = GROUP_DEFAULTS.sessionTimeoutMs): number {
  return Math.max(1, Math.min(GROUP_DEFAULTS.heartbeatMs, Math.floor(sessionTimeoutMs / 3)));
}

function checkNames({ groupId, topics, pattern, protocol, instanceId }: GroupSettings): void {
  if (typeof groupId !== 'string' || groupId === '') throw misuse('groupId', groupId, 'a non-empty string');
  if (topics.length > 0 === (pattern !== undefined)) {
    throw misuse('topics', topics.join(', '), 'at least one topic or a pattern, but not both');
  }
  if (topics.some((topic) => topic === '')) throw misuse('topics', topics.join(', '), 'non-empty names');
  if (instanceId === '') throw misuse('instanceId', instanceId, 'a non-empty string');
  if (protocol !== 'classic' && protocol !== 'consumer') throw misuse('protocol', protocol, 'classic or consumer');
  if (pattern instanceof RegExp && /[^u]/.test(pattern.flags)) {
    throw misuse('pattern', String(pattern), 'a regular expression without flags other than u');
  }
  if (typeof pattern === 'string' && protocol === 'classic') {
    try {
      RegExp(pattern, 'u');
    } catch {
      throw misuse('pattern', pattern, 'a valid JavaScript regular expression');
    }
  }
}

function checkClassic({ assignors, heartbeatMs, sessionTimeoutMs }: GroupSettings): void {
  if (assignors.length === 0) throw misuse('assignors', '', 'at least one');
  if (new Set(assignors.map(({ name }) => name)).size < assignors.length) {
    throw misuse('assignors', assignors.map(({ name }) => name).join(', '), 'unique names');
  }
  if (heartbeatMs * 3 > sessionTimeoutMs) {
    throw misuse('heartbeatMs', heartbeatMs, `at most a third of sessionTimeoutMs (${sessionTimeoutMs})`);
  }
}

function checkTime(option: string, value: number): void {
  if (option === 'revokeTimeoutMs' && value === Infinity) return;
  if (!Number.isInteger(value) || value < 1 || value > TIME_MAX_MS) {
    throw misuse(option, value, `an integer number of milliseconds from 1 to ${TIME_MAX_MS}`);
  }
}

function misuse(option: string, value: unknown, allowed: string): KafkaError {
  return new KafkaError('MISUSE', `invalid ${option}: ${JSON.stringify(value)}`, {
    about: 'group options',
    advice: `use ${allowed}`,
  });
}
