import { ApiError, takeFirst } from '@trunkline/kernel';
import type { DecodedJobCall, EncodableJobResult, JobExchangeRequest } from '@trunkline/kafka-protocol';
import type { JobComponents, JobHost } from './dependencies.js';
import { errorFields } from '../core/error-fields.js';
import { requireJobRights } from '../authorization/job-rights.js';
import type { RequestContext } from '../server/request-context.js';
import { type CallResult, type CallSession, JobCall } from './job-call.js';
import { runMoveOperation } from '../queue-moves/move-operations.js';
import { runOperation } from './operations.js';
import { type HeldRequest, PendingResponses } from './pending-responses.js';
import { CHECK_INTERVAL_MS, type QueueEndpoint } from './queue-endpoint.js';
import { ResultBudget, type SharedBytes } from './result-budget.js';
import { callBytes, resultBytes } from './sizes.js';
import { validateCall, isMoveCall } from './validation.js';

/** What a session needs of the broker's other sessions. */
export interface SessionHost extends JobHost {
  /** The estimated heap of all unfinished calls. */
  readonly callBytes: SharedBytes;
  readonly resultBytes: SharedBytes;
  queueOf(call: JobCall): QueueEndpoint | Promise<QueueEndpoint>;
}

/** A session may have this much in calls, whatever the others have. */
const RESERVED_CALL_BYTES = 256 * 1024;
/** One session may have this share of the limit on calls. */
const SESSION_SHARE = 0.5;
/** Waits for results leave the rest to the calls of workers. */
const WAITS_SHARE = 0.75;
/** A session that leaves more rejections than this uncollected is ended. */
const REJECTED_MAX = 10_000;
/** A request of this many steps runs even in a busy time slice, because its connection has just been given a turn. */
const IMMEDIATE_STEPS = 3;

/** The calls of one connection. They start in order, in the broker's time slices, and finish in any order. */
export class JobSession implements CallSession {
  readonly budgets: CallSession['budgets'];
  nextSequence = 0;
  #ended: ApiError | undefined;
  readonly #calls = new Map<number, JobCall>();
  readonly #responses: PendingResponses;
  /** The number of running calls on each queue. */
  readonly #queues = new Map<QueueEndpoint, number>();
  #checkedMs = -Infinity;
  readonly #steps: (() => void)[] = [];
  #callBytes = 0;
  /** The calls that were rejected because of `#callBytes`, until their results are sent. */
  #rejectedCount = 0;

  constructor(
    private readonly components: JobComponents,
    private readonly host: SessionHost,
  ) {
    this.budgets = { claims: new ResultBudget(host.resultBytes), lookups: new ResultBudget(host.resultBytes) };
    this.#responses = new PendingResponses(components.clock, components.delayed, (reason) => this.end(reason));
  }

  get isEnded(): boolean {
    return this.#ended !== undefined;
  }

  get isSilent(): boolean {
    return this.#responses.isSilent;
  }

  /** Starts the calls of a request, and resolves with the results for its response. */
  exchange(request: JobExchangeRequest, context: RequestContext): HeldRequest['results'] {
    const held = this.#responses.request(context, request.maxWaitMs);
    if (held.arrivedMs - this.#checkedMs >= CHECK_INTERVAL_MS) {
      this.#checkedMs = held.arrivedMs;
      for (const queue of this.#queues.keys()) this.#steps.push(() => queue.check());
    }
    for (const body of request.calls) this.#admit(body, context);
    for (const callId of request.cancels) this.#calls.get(callId)?.cancel();
    // Until its calls have started, the request counts against the limits on requests in flight.
    this.#steps.push(() => this.#hold(held));
    this.#work();
    return held.results;
  }

  sendPartial({ body: { callId } }: JobCall, result: CallResult): void {
    const partial = { ...result, callId, isPartial: true };
    this.#responses.add({ result: partial, grantedAtMs: undefined, sizeBytes: resultBytes(result), done: () => {} });
  }

  /** Ends every wait. Calls that have arrived still run, because a worker may have sent settlements as it exited. */
  end(reason: ApiError): void {
    if (this.#ended !== undefined) return;
    this.#ended = reason;
    for (const call of this.#calls.values()) call.cancel();
    this.#responses.end(reason);
  }

  #hold(request: HeldRequest): void {
    const wasSilent = this.isSilent;
    this.#responses.hold(request);
    if (wasSilent) for (const queue of this.#queues.keys()) queue.claims.serve();
  }

  #admit(body: DecodedJobCall, context: RequestContext): void {
    if (this.#calls.has(body.callId)) {
      return this.end(new ApiError('INVALID_REQUEST', `call ${body.callId} of this session is still running`));
    }
    const bytes = callBytes(body);
    if (!this.#hasCapacity(body)) return this.#reject(body.callId);
    const call = new JobCall(body, this, this.components, context);
    if (this.isEnded) call.cancel();
    this.#calls.set(body.callId, call);
    this.#countCallBytes(bytes);
    this.#steps.push(() => this.#start(call, bytes));
  }

  #hasCapacity({ lookup, watchJob, updates }: DecodedJobCall): boolean {
    const { used, max } = this.host.callBytes;
    const limit = lookup?.waits === true || (watchJob ?? updates) !== null ? WAITS_SHARE * max : max;
    return this.#callBytes < RESERVED_CALL_BYTES || (used < limit && this.#callBytes < SESSION_SHARE * limit);
  }

  #reject(callId: number): void {
    const error = new ApiError('THROTTLING_QUOTA_EXCEEDED', 'the broker has too many unfinished calls on queues');
    if (++this.#rejectedCount > REJECTED_MAX) return this.end(error);
    const result = { callId, ...errorFields(error) };
    this.#responses.add({ result, grantedAtMs: undefined, sizeBytes: 0, done: () => void this.#rejectedCount-- });
  }

  #countCallBytes(change: number): void {
    this.#callBytes += change;
    this.host.callBytes.used += change;
  }

  #countCalls(queue: QueueEndpoint, change: number): void {
    const count = (this.#queues.get(queue) ?? 0) + change;
    if (count === 0) this.#queues.delete(queue);
    else this.#queues.set(queue, count);
  }

  readonly #work = (): void => {
    const { scheduler, clock } = this.components;
    for (let startedMs = clock.monotonicMs(), count = 0; this.#steps.length > 0; count++) {
      if (count >= IMMEDIATE_STEPS && scheduler.isBusy) return scheduler.enqueue(this.#work, 0);
      takeFirst(this.#steps)!();
      const nowMs = clock.monotonicMs();
      scheduler.charge(nowMs - startedMs);
      startedMs = nowMs;
    }
  };

  #start(call: JobCall, bytes: number): void {
    let served: QueueEndpoint | undefined;
    const finish = (result: CallResult): void => {
      if (served !== undefined) this.#countCalls(served, -1);
      this.#finish(call, bytes, result);
    };
    const fail = (reason: unknown): void => finish(errorFields(this.host.errorOf(reason)));
    const run = (queue: QueueEndpoint): void => {
      this.#countCalls((served = queue), 1);
      runOperation(call, queue).then(finish, fail);
    };
    try {
      requireJobRights(call.body, call.context.access);
      validateCall(call.body);
      if (isMoveCall(call.body)) return void runMoveOperation(call.body, call.components).then(finish, fail);
      const found = this.host.queueOf(call);
      if (!(found instanceof Promise)) return run(found);
      found.then((queue) => {
        this.#steps.push(() => run(queue));
        this.components.scheduler.enqueue(this.#work, 0);
      }, fail);
    } catch (reason) {
      fail(reason);
    }
  }

  #finish(call: JobCall, bytes: number, { grantedAtMs, ...fields }: CallResult): void {
    const { callId, topic } = call.body;
    const partitions = fields.errorCode ? undefined : this.components.metadata.image.topics.byName(topic)?.partitions;
    const result: EncodableJobResult = { ...fields, callId, partitionCount: partitions?.length ?? 0 };
    const done = (isSent: boolean): void => {
      this.#calls.delete(callId);
      this.#countCallBytes(-bytes);
      if (!isSent) call.onUndelivered?.();
      call.release();
    };
    this.#responses.add({ result, grantedAtMs, sizeBytes: resultBytes(fields), done });
  }
}
