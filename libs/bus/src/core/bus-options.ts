import type { Clock, Logger, Random } from '@trunkline/kernel';
import type { ClaimCheck } from './claims.js';
import type { Engine } from './engine.js';
import type { Interceptor, SendInterceptor } from './interceptor.js';
import type { LimitOptions } from './limits.js';
import type { BusObserver } from './observer.js';
import type { RetryPolicy } from './retry.js';

/** What a bus is made of. The ports are given whole: the bus never looks for a clock or an environment of its own. */
export interface BusOptions {
  /** The service's name: group of its subscribers, name of its inbox, `ce_source`. 1 to 100 of `[a-zA-Z0-9._-]`. */
  readonly service: string;
  readonly engine: Engine;
  readonly clock: Clock;
  readonly random: Random;
  /** Also used by an engine that has no `logger` of its own. Default: no logging. */
  readonly logger?: Logger;
  /** Around every handler, the first one outermost. */
  readonly interceptors?: readonly Interceptor[];
  /** Around every send, the first one outermost. */
  readonly sendInterceptors?: readonly SendInterceptor[];
  readonly observer?: BusObserver;
  /** Retry of topic handlers that do not say; a queue's own policy goes before it. Default: 5 attempts. */
  readonly retry?: Partial<RetryPolicy>;
  readonly limits?: LimitOptions;
  /** Where large payloads go instead of into the log. Who reads them needs the same. Missing: they are refused. */
  readonly claims?: ClaimCheck;
  /**
   * Validates `schema` and `dto` payloads before they are sent, including replies and stream items. An invalid payload fails
   * with `INVALID_PAYLOAD`. Default: false; payloads are validated only when they are received.
   */
  readonly validateOnSend?: boolean;
  /**
   * `start` resolves immediately, and the bus keeps trying to connect. Until it has, health is `down` and each send waits for
   * at most `limits.connectWaitMs`. Applies to Kafka and Redis; engines in the process start as usual. Default: false.
   */
  readonly connectInBackground?: boolean;
}
