import { ApiError, type Clock, soon, takeFirst } from '@trunkline/kernel';
import type { EncodableJobResult } from '@trunkline/kafka-protocol';
import { DelayedRequest, type Purgatory } from '../replica/purgatory.js';
import type { RequestContext } from '../server/request-context.js';

/** A spare request lets a result leave without a round trip, and spares a busy client empty responses. */
const HELD_REQUESTS_MAX = 2;
const WAIT_MS_MAX = 30_000;
/** A response takes no further result once it has this many bytes, or results. */
const RESPONSE_BYTES = 4 * 1024 * 1024;
const RESULTS_MAX = 1_000;
/** A client with a call sends its next request as soon as it has a response. */
const SILENT_AFTER_MS = 1_000;

/** A result that waits for a response. */
export interface ReadyResult {
  readonly result: EncodableJobResult;
  readonly grantedAtMs: number | undefined;
  readonly sizeBytes: number;
  /** Called once, when the result is put into a response or is dropped. */
  done(isSent: boolean): void;
}

/** A request whose response has not been sent. */
export class HeldRequest extends DelayedRequest {
  readonly results: Promise<readonly EncodableJobResult[]>;
  resolve!: (results: readonly EncodableJobResult[]) => void;
  reject!: (error: ApiError) => void;
  isDue = false;

  constructor(
    readonly context: RequestContext,
    readonly arrivedMs: number,
    readonly maxWaitMs: number,
    private readonly owner: { flush(): void; stop(): void },
  ) {
    super();
    this.results = new Promise((resolve, reject) => {
      this.resolve = resolve;
      this.reject = reject;
    });
  }

  expire(): void {
    this.isDue = true;
    this.owner.flush();
  }

  /** The session sees the connection close. */
  abandon(): void {}

  stop(): void {
    this.owner.stop();
  }
}

/** Pairs the results of a session with its requests. The oldest request gets whichever results are ready. */
export class PendingResponses {
  readonly #requests: HeldRequest[] = [];
  #ready: ReadyResult[] = [];
  #isScheduled = false;
  #activeMs = Infinity;
  #ended: ApiError | undefined;

  /** `onStop` is called when the broker cannot hold requests. A client that got empty responses would spin. */
  constructor(
    private readonly clock: Clock,
    private readonly delayed: Purgatory,
    private readonly onStop: (reason: ApiError) => void,
  ) {}

  get isSilent(): boolean {
    return this.#requests.length === 0 && this.clock.monotonicMs() - this.#activeMs > SILENT_AFTER_MS;
  }

  /** Creates a request, which gets no response before {@link hold}. */
  request(context: RequestContext, maxWaitMs: number): HeldRequest {
    return new HeldRequest(context, this.clock.monotonicMs(), Math.min(maxWaitMs, WAIT_MS_MAX), this);
  }

  hold(request: HeldRequest): void {
    if (this.#ended !== undefined) return request.reject(this.#ended);
    this.#requests.push(request);
    const waitMs = Math.ceil(request.arrivedMs + request.maxWaitMs - this.clock.monotonicMs());
    if (waitMs <= 0) request.isDue = true;
    else if (!this.delayed.enter(request, waitMs, request.context)) return this.stop();
    if (request.isDue || this.#ready.length > 0 || this.#requests.length > HELD_REQUESTS_MAX) this.#schedule();
  }

  add(ready: ReadyResult): void {
    if (this.#ended !== undefined) return ready.done(false);
    this.#ready.push(ready);
    this.#schedule();
  }

  readonly flush = (): void => {
    this.#isScheduled = false;
    const requests = this.#requests;
    while (
      requests.length > HELD_REQUESTS_MAX ||
      (requests.length > 0 && (this.#ready.length > 0 || requests.some(({ isDue }) => isDue)))
    ) {
      const request = takeFirst(requests)!;
      if (requests.length === 0) this.#activeMs = this.clock.monotonicMs();
      request.leave();
      request.resolve(this.#take(request));
    }
  };

  stop(): void {
    this.flush();
    this.onStop(
      new ApiError('NOT_LEADER_OR_FOLLOWER', 'the broker is shutting down, or has too many waiting requests'),
    );
  }

  end(reason: ApiError): void {
    this.#ended = reason;
    for (const request of this.#requests.splice(0)) {
      request.leave();
      request.reject(reason);
    }
    for (const ready of this.#ready.splice(0)) ready.done(false);
  }

  /** Calls that waited for the same commit finish a few microtasks apart, and should share a response. */
  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    soon(() => soon(() => soon(this.flush)));
  }

  #take({ arrivedMs }: HeldRequest): readonly EncodableJobResult[] {
    let [count, bytes] = [0, 0];
    while (count < Math.min(this.#ready.length, RESULTS_MAX) && bytes < RESPONSE_BYTES) {
      bytes += this.#ready[count++]!.sizeBytes;
    }
    return this.#ready.splice(0, count).map((ready) => {
      const { result, grantedAtMs } = ready;
      ready.done(true);
      return grantedAtMs === undefined ? result : { ...result, grantedAfterMs: grantedAtMs - arrivedMs };
    });
  }
}
