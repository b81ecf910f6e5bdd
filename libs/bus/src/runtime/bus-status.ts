import type { Requests } from '../calls/requests.js';
import type { Components } from './components.js';
import type { GroupPauses } from '../pipeline/consume/group-pauses.js';
import type { HandlerRegistry } from '../pipeline/consume/handler-registry.js';
import type { Contract } from '../core/contracts/contract.js';
import type { BusHealth, HandlerHealth } from '../core/monitoring/health.js';
import type { BusMetrics } from '../core/monitoring/metrics.js';
import type { DisabledHandlers } from './disabled-handlers.js';
import type { Lifecycle } from './lifecycle/lifecycle.js';
import type { Declarations } from '../operations/plan/declarations.js';
import type { JobAccess } from '../queues/tracked/job-access.js';
import type { Streams } from '../calls/streams/streams.js';
import type { Subscriptions } from '../topics/subscriptions.js';
import type { Inbox } from '../calls/inbox.js';
import { codecProblem } from '../core/contracts/contract-codecs.js';
import type { EngineRole, SubscriptionStatus } from '../core/engine.js';
import { ENGINE_ROLES, describeRole } from '../core/engine-roles.js';

type Counts = Pick<BusHealth, 'pendingRequests' | 'openStreams' | 'lateReplies'>;

interface StatusSources {
  readonly consumers: HandlerRegistry['consumers'];
  readonly requests: Requests;
  readonly streams: Streams;
  readonly pauses: GroupPauses;
  readonly jobs: JobAccess;
  readonly subscriptions: Subscriptions;
  readonly declarations: Declarations;
  readonly disabledHandlers: DisabledHandlers;
  readonly checks: readonly { readonly notices: readonly string[] }[];
}

/** Collects the health, metrics and contracts of a bus. */
export class BusStatus {
  constructor(
    private readonly components: Components,
    private readonly sources: StatusSources,
    private readonly lifecycle: Lifecycle,
  ) {}

  get contracts(): readonly Contract[] {
    return [...this.components.channels.contracts, ...this.sources.subscriptions.matchedTopics];
  }

  health(): BusHealth {
    const notices = this.sources.checks.flatMap((check) => check.notices);
    const ages = Array.from(this.components.prepared.oldestRows, ({ ageMs }) => ageMs);
    const outbox = ages.length > 0 && { outboxWaitingMs: Math.max(...ages) };
    return { ...this.#health(), ...(notices.length > 0 && { notices }), ...outbox };
  }

  #health(): BusHealth {
    const { cancellations, delays, logStore, leftovers, inbox, routes, streamSlots, prepared } = this.components;
    const { consumers, requests, streams, pauses, subscriptions } = this.sources;
    const { state, reason } = this.lifecycle;
    const openStreams = streams.open + streamSlots.inUse;
    const counts = { pendingRequests: requests.pending, openStreams, lateReplies: inbox.late };
    const internal = [cancellations, routes, pauses, delays, logStore.tracked, leftovers, subscriptions.discovery];
    const health = healthOf(state, [...consumers.values()], internal, inbox, counts, prepared.stalled);
    if (reason !== undefined) return { ...health, reason };
    const { engine, fullChannels } = this.components;
    const whyFull = state === 'running' ? (fullChannels.problem ?? engine.capabilities.whyFull?.()) : undefined;
    if (whyFull !== undefined) return { ...health, status: 'down', reason: whyFull, isServerFull: true };
    const detailed = this.#withFailedServers(health);
    if (state !== 'running') return detailed;
    const problem = engine.capabilities.whyUnreachable?.() ?? codecProblem(this.contracts);
    return problem === undefined ? detailed : { reason: problem, ...detailed, status: 'down' };
  }

  /** Names each server of a combined engine on which something has failed. */
  #withFailedServers(health: BusHealth): BusHealth {
    const { engine, cancellations, routes } = this.components;
    const { combination } = engine.capabilities;
    if (combination === undefined || health.status === 'up') return health;
    const internal = {
      topics: [this.sources.pauses.status()],
      rest: [cancellations.status(), routes.status(), health.inbox],
    };
    const roleOf = ({ name, channel }: HandlerHealth): EngineRole =>
      name.startsWith('respond ') ? 'rest' : (combination.roleOf(channel) ?? 'topics');
    const on = (role: EngineRole, reason = 'no reason known'): string =>
      `on ${describeRole(combination.engines, role)}: ${reason}`;
    const lanes = health.lanes.map((each) =>
      isFailed(each) ? { ...each, reason: on(roleOf(each), each.reason) } : each,
    );
    const reasons = ENGINE_ROLES.flatMap((role) => {
      const handler = health.lanes.find((each) => isFailed(each) && roleOf(each) === role);
      const failed = handler ?? internal[role].find(isFailed);
      return failed ? `${handler?.name ?? 'an internal subscription'} has failed ${on(role, failed.reason)}` : [];
    });
    if (reasons.length === 0) return health;
    return { ...health, lanes, reason: [...reasons, ...this.components.prepared.stalled.values()].join('; ') };
  }

  metrics(): BusMetrics {
    const { service, engine, sendPipeline } = this.components;
    const { consumers, jobs, declarations, disabledHandlers } = this.sources;
    return {
      service,
      engine: engine.name,
      health: this.health(),
      sends: sendPipeline.metrics,
      handlers: [...consumers.values()].map((consumer) => consumer.report.metrics()),
      queues: jobs.metrics.of(consumers.values(), declarations, this.lifecycle),
      disabledHandlerLags: async () => (this.lifecycle.state === 'running' ? await disabledHandlers.lags() : []),
    };
  }
}

/** The bus is `up` when it is running and each of its components is either consuming or deliberately paused. */
function healthOf(
  state: BusHealth['state'],
  handlers: readonly { health(): HandlerHealth }[],
  internal: readonly { status(): Pick<SubscriptionStatus, 'state' | 'reason'> }[],
  replyInbox: Inbox,
  counts: Counts,
  stalledRelays: ReadonlyMap<object, string>,
): BusHealth {
  const lanes = handlers.map((handler) => handler.health());
  const inbox = replyInbox.isOpened ? { ...replyInbox.status(), partition: replyInbox.partition } : undefined;
  const inactive = internal.map((component) => component.status()).find(isInactive);
  const [stalled] = stalledRelays.values();
  const reason = inactive
    ? `the bus's internal subscriptions are ${inactive.state}: ${inactive.reason ?? 'no reason known'}`
    : stalled;
  const isStuck = reason !== undefined || lanes.some(isInactive) || (inbox !== undefined && isInactive(inbox));
  const details = { ...(inbox !== undefined && { inbox }), ...(reason !== undefined && { reason }) };
  return { status: state === 'running' && !isStuck ? 'up' : 'down', state, lanes, ...details, ...counts };
}

function isFailed(status: Pick<HandlerHealth, 'state'> | undefined): boolean {
  return status?.state === 'failed';
}

function isInactive({ state }: Pick<HandlerHealth, 'state'>): boolean {
  return state !== 'running' && state !== 'paused';
}
