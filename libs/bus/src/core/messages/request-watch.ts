import { type Message, DeliveredMessage } from './message.js';

/** Follows the aborts of a request for code that sends its responses. Unlike `message.signal`, using it repeats no run. */
export interface RequestWatch {
  /** Why the request was aborted, if it was. */
  readonly reason: unknown;
  /** Whether a shutdown has stopped waiting for it. */
  readonly isPastDrain: boolean;
  /** Whether its result must not be sent: it may be incomplete, or another process has the request. */
  readonly isLost: boolean;
  /** Calls `listener` after each abort. It replaces the previous listener. */
  onAbort(listener: () => void): void;
  /** Counts the attempt as failed although its handler returns, because the caller was sent an error. */
  countFailure(error: Error): void;
  /** Keeps what the handler threw. If the attempt fails, the observer receives it instead of the caller's error. */
  keepError?(thrown: unknown): void;
}

/** Marks a message as a request, which a shutdown does not abort before its limit, and watches it. */
export function watchRequest(message: Message): RequestWatch {
  if (!(message instanceof DeliveredMessage)) throw new TypeError('watchRequest needs a message that a bus delivered');
  return new DeliveredRequest(message);
}

class DeliveredRequest implements RequestWatch {
  constructor(private readonly message: DeliveredMessage) {
    message.original.isRequest = true;
  }

  get reason(): unknown {
    return this.message.abortReason;
  }

  get isPastDrain(): boolean {
    return this.message.original.isPastDrain;
  }

  get isLost(): boolean {
    return this.message.isCutShort || this.message.original.isAbandoned;
  }

  countFailure(error: Error): void {
    this.message.original.sentError = error;
  }

  keepError(thrown: unknown): void {
    this.message.original.maskedError = thrown;
  }

  onAbort(listener: () => void): void {
    this.message.signals.onAbort = listener;
  }
}
