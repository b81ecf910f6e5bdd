import { joinConditions } from '@trunkline/kernel';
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
import { codecProblems } from '../core/contracts/contract-codecs.js';
import type { EngineRole } from '../core/engine.js';
import { ENGINE_ROLES, describeRole } from '../core/engine-roles.js';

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

  /** The bus is `up` when it is running, has no problem, and each of its readers is consuming or deliberately paused. */
  health(): BusHealth {
    const { engine, rejectedSends, inbox: replies, streamSlots, prepared } = this.components;
    const { consumers, requests, streams, checks } = this.sources;
    const { state } = this.lifecycle;
    const isRunning = state === 'running';
    const lanes = Array.from(consumers.values(), (consumer) => consumer.health());
    const inbox = replies.isOpened ? { ...replies.status(), partition: replies.partition } : undefined;
    const whyFull = isRunning ? (rejectedSends.whyFull ?? engine.capabilities.whyFull?.()) : undefined;
    const whyUnavailable = (): string | undefined =>
      engine.capabilities.whyUnreachable?.() ?? rejectedSends.whyUnavailable;
    const problem = joinConditions(
      whyFull,
      this.#internalProblems(),
      [...prepared.stalled.values()],
      isRunning ? [whyUnavailable(), ...codecProblems(this.contracts)] : undefined,
    );
    const isUp = isRunning && problem === undefined && ![...lanes, inbox].some(isInactive);
    // Until the start has finished, the other problems only repeat its reason.
    const reason = this.lifecycle.reason ?? problem;
    const notices = checks.flatMap((check) => check.notices);
    const ages = Array.from(prepared.oldestRows, ({ ageMs }) => ageMs);
    const health: BusHealth = {
      status: isUp ? 'up' : 'down',
      state,
      lanes,
      ...(inbox !== undefined && { inbox }),
      ...(reason !== undefined && { reason }),
      ...(whyFull !== undefined && { isServerFull: true }),
      pendingRequests: requests.pending,
      openStreams: streams.open + streamSlots.inUse,
      lateReplies: replies.late,
      ...(notices.length > 0 && { notices }),
      ...(ages.length > 0 && { outboxWaitingMs: Math.max(...ages) }),
    };
    return this.lifecycle.reason === undefined ? this.#withFailedServers(health) : health;
  }

  #internalProblems(): string[] {
    const { cancellations, delays, logStore, leftovers, routes } = this.components;
    const { pauses, subscriptions } = this.sources;
    return [cancellations, routes, pauses, delays, logStore.tracked, leftovers, subscriptions.discovery]
      .map((component) => component.status())
      .filter(isInactive)
      .map(({ state, reason }) => `the bus's internal subscriptions are ${state}: ${reason ?? 'no reason known'}`);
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
    return reasons.length === 0 ? health : { ...health, lanes, reason: joinConditions(reasons, health.reason)! };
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

/** Whether a reader has failed in a way that its server may have caused. */
function isFailed(status: Pick<HandlerHealth, 'state' | 'waitsOnlyForKind'> | undefined): boolean {
  return status?.state === 'failed' && status.waitsOnlyForKind !== true;
}

function isInactive(status: Pick<HandlerHealth, 'state'> | undefined): boolean {
  return status !== undefined && status.state !== 'running' && status.state !== 'paused';
}
