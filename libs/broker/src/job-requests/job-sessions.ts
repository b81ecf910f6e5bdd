import { ApiError, InvariantViolated, type Logger, asError, ZERO_UUID, printable } from '@trunkline/kernel';
import { type EncodableJobResult, type JobExchangeRequest, isErrorName } from '@trunkline/kafka-protocol';
import type { JobComponents } from './dependencies.js';
import type { HostResources } from '../config/resource-limits.js';
import type { JobPartition } from '../jobs/job-partition.js';
import type { RequestContext } from '../server/request-context.js';
import type { JobCall } from './job-call.js';
import { JobSession, type SessionHost } from './job-session.js';
import type { SharedBytes } from './result-budget.js';
import { QueueEndpoint } from './queue-endpoint.js';

const DEFAULT_HEAP_BYTES = 2048 * 1024 * 1024;

/** The JobExchange sessions of this broker's connections, and their use of the queues that it leads. */
export class JobSessions implements SessionHost {
  isDraining = false;
  readonly callBytes: SharedBytes;
  readonly resultBytes: SharedBytes;
  readonly #sessions = new Map<number, JobSession>();
  readonly #queues = new WeakMap<JobPartition, QueueEndpoint>();

  constructor(
    private readonly logger: Logger,
    private readonly onDefect: (defect: Error) => void,
    { heapBytes = DEFAULT_HEAP_BYTES }: HostResources = {},
  ) {
    this.callBytes = { used: 0, max: heapBytes / 8 };
    this.resultBytes = { used: 0, max: heapBytes / 16 };
  }

  /** Throws or rejects with an ApiError if the session has ended. */
  exchange(
    request: JobExchangeRequest,
    components: JobComponents,
    context: RequestContext,
  ): Promise<readonly EncodableJobResult[]> {
    const session = request.sequence === 0 ? this.#open(components, context) : this.#sessions.get(context.connectionId);
    // A client does not notice a connection that closes between two requests, and continues on a new one.
    if (session === undefined || session.isEnded || request.sequence !== session.nextSequence) {
      const error = new ApiError('FETCH_SESSION_ID_NOT_FOUND', 'the connection has no such session of the job store');
      session?.end(error);
      throw error;
    }
    session.nextSequence = (request.sequence % 0x7fff_ffff) + 1;
    return session.exchange(request, context);
  }

  /** Prepares for shutdown. Sessions end from now on because the broker stops, so workers keep their leases. */
  drain(): void {
    this.isDraining = true;
  }

  queueOf(call: JobCall): QueueEndpoint | Promise<QueueEndpoint> {
    const { components, body } = call;
    const { replicas } = components;
    const find = (): QueueEndpoint | Promise<QueueEndpoint> => {
      const partition = replicas.find(body.topic, body.partition);
      if (typeof partition === 'string') {
        throw new ApiError(
          partition,
          `partition ${body.partition} of "${printable(body.topic)}" is not on this broker`,
        );
      }
      const found = components.jobs.find(partition);
      return found instanceof Promise
        ? found.then((jobs) => this.#served(jobs, components))
        : this.#served(found, components);
    };
    if (replicas.unopenedCount === 0) return find();
    const opening = replicas.whenOpen([{ name: body.topic, topicId: ZERO_UUID, indexes: [body.partition] }]);
    return opening === undefined ? find() : opening.then(find);
  }

  errorOf(reason: unknown): ApiError {
    if (reason instanceof ApiError && isErrorName(reason.code)) return reason;
    const error = asError(reason);
    this.logger.error(`a call of JobExchange failed: ${error.stack ?? error.message}`);
    if (error instanceof InvariantViolated) this.onDefect(error);
    return new ApiError('UNKNOWN_SERVER_ERROR', 'internal error; see the broker log');
  }

  #served(jobs: JobPartition, components: JobComponents): QueueEndpoint {
    let queue = this.#queues.get(jobs);
    if (queue === undefined) this.#queues.set(jobs, (queue = new QueueEndpoint(jobs, components, this)));
    return queue;
  }

  #open(components: JobComponents, { connectionId, closed }: RequestContext): JobSession {
    const previous = this.#sessions.get(connectionId);
    const session = new JobSession(components, this);
    const onClosed = (): void => {
      this.#sessions.get(connectionId)?.end(new ApiError('NETWORK_EXCEPTION', 'the connection has closed'));
      this.#sessions.delete(connectionId);
    };
    this.#sessions.set(connectionId, session);
    previous?.end(new ApiError('FETCH_SESSION_ID_NOT_FOUND', 'the client has started another session'));
    if (closed.aborted) onClosed();
    else if (previous === undefined) closed.addEventListener('abort', onClosed, { once: true });
    return session;
  }
}
