import type { Target } from '../../cluster/cluster.js';
import { KafkaError, type KafkaErrorName } from '../../error.js';
import type { AdminCall } from './admin-call.js';
import { type KeyKind, Outcomes } from './outcome.js';
import { type RoutingTracker, RetryTracker } from './retry-tracker.js';

/** Items that go to the same broker. */
export interface Destination<Key> {
  readonly target: Target;
  readonly keys: readonly Key[];
}

/** Describes a call: its items, how they are routed and how they are requested. */
export interface CallPlan<Key, T> {
  readonly kind: KeyKind<Key>;
  readonly keys: readonly Key[];
  /** Routes the items for this round. It may reject items itself. An exception fails all of them. */
  route(
    keys: readonly Key[],
    tracker: RoutingTracker<Key>,
  ): Promise<readonly Destination<Key>[]> | readonly Destination<Key>[];
  /** Requests one destination's items and records a result for each. An exception fails all of them. */
  request(destination: Destination<Key>, tracker: RetryTracker<Key, T>): Promise<void>;
  /** Error codes to retry, in addition to {@link ALWAYS_RETRIED}. */
  readonly retriedCodes?: readonly KafkaErrorName[];
  /** Whether an unknown topic is retried for `unknownTopicWaitMs`. Default: false. */
  readonly waitsForTopics?: boolean;
  /** Whether the request may be retried when it may already have taken effect. Default: true. */
  readonly idempotent?: boolean;
}

/** The target has moved, is not ready yet, or is throttling. */
const ALWAYS_RETRIED: readonly KafkaErrorName[] = [
  'NOT_CONTROLLER',
  'NOT_COORDINATOR',
  'COORDINATOR_NOT_AVAILABLE',
  'COORDINATOR_LOAD_IN_PROGRESS',
  'NOT_LEADER_OR_FOLLOWER',
  'LEADER_NOT_AVAILABLE',
  'FENCED_LEADER_EPOCH',
  'UNKNOWN_LEADER_EPOCH',
  'THROTTLING_QUOTA_EXCEEDED',
];

/** After these errors the request was sent and may have taken effect. */
const UNCERTAIN: readonly KafkaErrorName[] = ['DISCONNECTED', 'TIMED_OUT', 'PROTOCOL_VIOLATION'];

/**
 * Executes a plan in rounds. Each round routes the pending items and queries the destinations concurrently; the
 * requests to one destination are sequential. Items whose target moved are routed again until the deadline.
 *
 * Rejects if no item got a response. Otherwise resolves with every item's outcome.
 */
export async function execute<Key, T>(call: AdminCall, plan: CallPlan<Key, T>): Promise<Outcomes<Key, T>> {
  if (plan.keys.length === 0) return new Outcomes<Key, T>(plan.kind, []);
  const { settings, cluster } = call.scope;
  const tracker = new RetryTracker<Key, T>(plan.kind, plan.keys, {
    deadlineMs: call.deadlineMs,
    backoffMs: settings.retryBackoffMs,
    backoffMaxMs: settings.retryBackoffMaxMs,
    unknownTopicWaitMs: plan.waitsForTopics === true ? settings.unknownTopicWaitMs : 0,
    retry: new Set([...ALWAYS_RETRIED, ...(plan.retriedCodes ?? [])]),
  });
  for (;;) {
    await runRound(call, plan, tracker);
    const step = tracker.endRound(call.nowMs(), cluster.ports.random.below(1_001) / 1_000);
    if (step.kind === 'done') return tracker.outcomes();
    await call.sleep(step.delayMs);
  }
}

/**
 * Executes a call that has a single item. If `request` throws an error with a Kafka code, that counts as the response.
 *
 * Rejects with the item's final KafkaError.
 */
export async function executeOne<T>(
  call: AdminCall,
  label: string,
  route: CallPlan<string, T>['route'],
  request: (target: Target) => Promise<T>,
  options: Pick<CallPlan<string, T>, 'retriedCodes' | 'idempotent'> = {},
): Promise<T> {
  const outcomes = await execute<string, T>(call, {
    ...options,
    kind: SINGLE_ITEM,
    keys: [label],
    route,
    request: async ({ target }, tracker) => {
      try {
        const value = await request(target);
        tracker.complete(label, 0, null, () => value);
      } catch (reason) {
        if (!(reason instanceof KafkaError) || reason.number === undefined) throw reason;
        tracker.reject(label, reason);
      }
    },
  });
  return outcomes.value(label);
}

const SINGLE_ITEM: KeyKind<string> = { id: (label) => label, text: (label) => label };

async function runRound<Key, T>(call: AdminCall, plan: CallPlan<Key, T>, tracker: RetryTracker<Key, T>): Promise<void> {
  const keys = tracker.startRound(call.nowMs());
  let destinations: readonly Destination<Key>[];
  try {
    destinations = await plan.route(keys, tracker);
  } catch (reason) {
    return tracker.fail(keys, throwIfCallEnded(reason));
  }
  await Promise.all(destinations.map((destination) => requestFrom(call, plan, destination, tracker)));
}

async function requestFrom<Key, T>(
  call: AdminCall,
  plan: CallPlan<Key, T>,
  destination: Destination<Key>,
  tracker: RetryTracker<Key, T>,
): Promise<void> {
  const { cluster, settings } = call.scope;
  const { target } = destination;
  for (let from = 0; from < destination.keys.length; from += settings.maxItemsPerRequest) {
    const keys = destination.keys.slice(from, from + settings.maxItemsPerRequest);
    try {
      // The address of a broker that joined recently is not known yet.
      if (target.kind === 'node' && !cluster.image.brokers.has(target.nodeId)) await cluster.refresh();
      await plan.request({ target, keys }, tracker);
    } catch (reason) {
      const error = throwIfCallEnded(reason);
      if (plan.idempotent === false && error.is(...UNCERTAIN)) throw error;
      tracker.fail(keys, error);
    }
  }
}

/** Returns the error if the call can continue with other items, and throws it if the call has ended. */
function throwIfCallEnded(reason: unknown): KafkaError {
  const error = KafkaError.from(reason, 'PROTOCOL_VIOLATION');
  if (error.is('CLOSED', 'ABORTED', 'MISUSE')) throw error;
  return error;
}
