import { fromUtf8 } from '@trunkline/kernel';
import type { HandlerConsumer } from '../consume/handler-consumer.js';
import type { BusContext } from '../core/context.js';
import type { Delivery } from '../core/engine.js';
import { TrunklineError } from '../core/error.js';
import { type ReplyAddress, HEADER, copyTraceContext, headerNumber, parseReplyTo } from '../core/headers.js';
import { DeliveredMessage } from '../core/message.js';
import type { CancellationListener } from './cancellation-listener.js';

const ID_BYTES_MAX = 128;

/** What a foreign deadline may ask a timer for: one day. */
const DEADLINE_MS_MAX = 86_400_000;

interface AcceptDependencies extends Pick<BusContext, 'clock' | 'logger'> {
  readonly cancellations: CancellationListener;
}

/** A request that can be answered. */
export interface AcceptedRequest {
  readonly id: string;
  /** The same as it came, to be sent back. */
  readonly idBytes: Uint8Array;
  readonly to: ReplyAddress;
  readonly message: DeliveredMessage;
}

/** Reads who asks; undefined when the request is not to be run: nobody waits for it, or nobody can be answered. */
export function acceptRequest(
  { clock, logger, cancellations }: AcceptDependencies,
  consumer: HandlerConsumer,
  call: string,
  delivery: Delivery,
): AcceptedRequest | undefined {
  const idBytes = delivery.headers.get(HEADER.correlationId);
  const to = parseReplyTo(delivery.headers);
  if (idBytes === undefined || idBytes.byteLength > ID_BYTES_MAX || to === undefined) {
    consumer.counters.expired += 1;
    logger.warn(`${consumer.name}: dropped a request that names no inbox`, { call, offset: delivery.offset });
    return undefined;
  }
  const id = fromUtf8(idBytes);
  const deadlineMs = headerNumber(delivery.headers, HEADER.deadline);
  const isExpired = deadlineMs !== undefined && deadlineMs <= clock.nowMs();
  if (isExpired || cancellations.wasCancelled(id)) {
    consumer.counters.expired += 1;
    return undefined;
  }
  return { id, idBytes, to, message: new DeliveredMessage(delivery) };
}

/** Ends what {@link watchCancellation} began. */
export interface CancellationWatch {
  /** The deadline no longer counts: the first frame of a stream is out. */
  ignoreDeadline(): void;
  end(): void;
}

/** Lets the caller's cancel, its deadline and the lane's end abort the handler. */
export function watchCancellation(
  { clock, cancellations }: AcceptDependencies,
  consumer: HandlerConsumer,
  { id, message }: AcceptedRequest,
): CancellationWatch {
  const deadlineMs = headerNumber(message.delivery.headers, HEADER.deadline);
  const remainingMs = deadlineMs === undefined ? undefined : Math.min(deadlineMs - clock.nowMs(), DEADLINE_MS_MAX);
  const timer =
    remainingMs === undefined
      ? undefined
      : clock.after(Math.max(0, remainingMs), () => {
          message.abort(new TrunklineError('TIMED_OUT', `${consumer.name}: the caller's deadline passed`));
        });
  cancellations.watch(id, () => message.abort(new TrunklineError('ABORTED', `${consumer.name}: the caller gave up`)));
  consumer.track(message);
  return {
    ignoreDeadline: () => timer?.cancel(),
    end: () => {
      timer?.cancel();
      cancellations.forget(id);
      consumer.untrack(message);
    },
  };
}

/** What every frame to a caller carries. */
export function replyHeaders(message: DeliveredMessage, id: Uint8Array): Map<string, Uint8Array> {
  const headers = new Map<string, Uint8Array>();
  headers.set(HEADER.correlationId, id);
  copyTraceContext(message.delivery.headers, headers);
  return headers;
}
