import { joinConditions, type ConditionTexts } from '@trunkline/kernel';
import type { BusContext } from '../../../core/context.js';
import type { SubscriptionStatus } from '../../../core/engine.js';
import { isRejection } from '../../../core/errors/error-response.js';
import type { Start } from '../../../core/lifetime/start.js';
import type { DeliveredMessage } from '../../../core/messages/message.js';
import type { HandlerHealth } from '../../../core/monitoring/health.js';
import type { HandlerMetrics } from '../../../core/monitoring/metrics.js';
import { OutcomesByKind } from '../../../core/monitoring/outcomes-by-kind.js';
import type { Journal } from '../../telemetry/journal.js';
import type { ConsumerSpec } from '../consumer-spec.js';
import type { PauseState } from '../pause-state.js';
import { Blockers } from './blockers.js';
import { lagOfConsumer } from './consumer-lag.js';
import { FailureLog } from './failure-log.js';
import { HandlerLosses } from './handler-losses.js';
import { HungRuns } from './hung-runs.js';
import { SkippedRuns } from './skipped-runs.js';

/** The part of a `HandlerConsumer` that its report reads. */
interface ReportedConsumer {
  readonly name: string;
  readonly spec: ConsumerSpec;
  readonly journal: Journal | undefined;
  readonly start: Start;
  readonly pauses: PauseState;
  readonly running: Iterable<DeliveredMessage>;
  readonly status: SubscriptionStatus | undefined;
  readonly concurrency: number;
  readonly isClosed: boolean;
}

/** A `problem` makes a handler `failed`, and a `notice` does not. */
type ConditionLevel = 'problem' | 'notice';

/** Records what happens to the messages of one consumer, and computes its health and metrics. */
export class ConsumerReport {
  /** The counts since the process started. */
  readonly counters = { handled: 0, retried: 0, repeated: 0, deadLettered: 0, expired: 0 };
  /** The jobs in `counters.expired` that were cancelled or replaced. */
  cancelled = 0;
  /** The durations and outcomes of the handler's runs. */
  readonly outcomes: OutcomesByKind;
  readonly losses: HandlerLosses;
  /** How many messages `idempotent` or an inbox has skipped. */
  duplicates = 0;
  readonly failureLog: FailureLog;
  readonly blockers: Blockers;
  readonly hungRuns: HungRuns;
  /** Only the consumer of a schedule has this. */
  readonly skippedRuns: SkippedRuns | undefined;
  readonly #conditions: { readonly level: ConditionLevel; readonly read: () => ConditionTexts }[] = [];
  #rejected = 0;

  constructor(
    private readonly deps: Pick<BusContext, 'engine' | 'clock' | 'logger'>,
    private readonly consumer: ReportedConsumer,
  ) {
    const [{ clock, logger }, { spec }] = [deps, consumer];
    const queue = spec.isWork === true ? spec.channel : undefined;
    const group = spec.mode.kind === 'group' ? spec.mode.group : undefined;
    this.outcomes = new OutcomesByKind(clock);
    this.losses = new HandlerLosses(deps, consumer);
    this.failureLog = new FailureLog(clock, logger, spec.name, group, queue, spec.observer);
    this.blockers = new Blockers(clock);
    this.hungRuns = new HungRuns(clock, spec, consumer.running, this.failureLog);
    this.skippedRuns = spec.recurrence && new SkippedRuns(deps, spec.name);
    this.watch('problem', () => this.hungRuns.problem);
    this.watch('notice', () => [this.skippedRuns?.notice, this.hungRuns.notice, ...this.losses.notices]);
  }

  /** Adds a source to the handler's conditions. Health reads every source each time, and lists all that hold. */
  watch(level: ConditionLevel, read: (() => ConditionTexts) | undefined): void {
    if (read !== undefined) this.#conditions.push({ level, read });
  }

  /** Records the end of a responder's attempt in the metrics and the journal. `reason` is its error. */
  responded(message: DeliveredMessage, startedMs: number, reason?: unknown): void {
    this.outcomes.add('', startedMs, reason);
    if (reason !== undefined && isRejection(reason)) this.#rejected += 1;
    this.consumer.journal?.responded(this.consumer, message, startedMs, reason);
  }

  health(): HandlerHealth {
    const { name, spec, status } = this.consumer;
    const { channel, mode, breaker } = spec;
    const { notice: hold, ...limitHealth } = spec.limits?.health() ?? {};
    const notice = joinConditions(
      hold,
      spec.limits?.notice,
      this.#resizeNotice(status),
      status?.notice,
      this.#read('notice'),
    );
    const limits = spec.limits?.stored ?? {};
    const state = this.#state(status);
    const invalidKeys = spec.invalidKeys?.() ?? 0;
    const jobKinds = spec.source?.kinds?.names ?? [];
    return {
      name,
      channel,
      ...(mode.kind === 'group' && { group: mode.group }),
      ...state,
      ...(notice !== undefined && { notice }),
      inFlight: status?.inFlight ?? 0,
      stalledMs: Math.max(status?.stalledMs ?? 0, spec.slots?.stalledMs ?? 0),
      assigned: status?.assigned ?? [],
      ...(status !== undefined && spec.isWork === true && { sharing: status.sharing ?? 'partitions' }),
      ...(Object.keys(limits).length > 0 && { limits }),
      ...limitHealth,
      ...(breaker !== undefined && { breaker: breaker.state }),
      ...(jobKinds.some((kind) => kind !== '') && { jobKinds }),
      ...this.counters,
      ...(this.duplicates > 0 && { duplicates: this.duplicates }),
      ...(this.#rejected > 0 && { rejected: this.#rejected }),
      ...this.skippedRuns?.health(),
      ...spec.eventKinds?.health(state.reason),
      ...(invalidKeys > 0 && { invalidKeys }),
      ...this.losses.health(),
    };
  }

  metrics(): HandlerMetrics {
    const lag = async (): Promise<number | undefined> =>
      this.consumer.status && (await lagOfConsumer(this.deps, this.consumer.spec));
    const { outcomes, cancelled } = this;
    return { health: this.health(), outcomes: outcomes.total, kindOutcomes: outcomes.kinds, cancelled, lag };
  }

  #read(level: ConditionLevel): (string | undefined)[] {
    return this.#conditions.flatMap((condition) => (condition.level === level ? condition.read() : []));
  }

  #state(status: SubscriptionStatus | undefined): Pick<HandlerHealth, 'state' | 'reason'> {
    const { spec, start, pauses, isClosed } = this.consumer;
    const isDeferred = start.state === 'deferred';
    const tripped = pauses.isPausedByUser ? undefined : joinConditions(spec.breaker?.problems);
    // A handler that is still starting, or that someone has paused, is not expected to make progress.
    const shouldRun = status?.state === 'running' || status?.state === 'failed' || tripped !== undefined;
    const failure = joinConditions(
      isDeferred ? undefined : [start.error?.message, spec.problem?.()?.message],
      status?.state === 'failed' ? status.reason : undefined,
      status && shouldRun ? [this.blockers.reason(status), ...this.#read('problem')] : undefined,
      tripped,
    );
    const isWaiting = pauses.has('held') || isDeferred || start.state === 'new';
    const subscribed = status?.state === 'paused' && pauses.isOnlySlowed ? 'running' : status?.state;
    const current = isWaiting ? 'waiting' : (subscribed ?? 'starting');
    const state = isClosed ? 'closed' : failure !== undefined ? 'failed' : current;
    const pausedBy = state === 'paused' && pauses.has('group') ? 'its group is paused in all processes' : undefined;
    const reason = failure ?? (isWaiting ? start.error?.detail : (status?.reason ?? pausedBy));
    return { state, ...(reason !== undefined && { reason }) };
  }

  #resizeNotice(status: SubscriptionStatus | undefined): string | undefined {
    const { spec, concurrency } = this.consumer;
    if (status === undefined || spec.limits === undefined || concurrency === spec.limits.capacity.concurrency)
      return undefined;
    return `the ${this.deps.engine.name} engine applies the group's new concurrency only after a restart`;
  }
}
