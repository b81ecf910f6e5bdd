import { InFlight } from '@trunkline/kernel';
import { TrunklineError } from '../../core/errors/error.js';
import type { DeliveredMessage } from '../../core/messages/message.js';

/**
 * The running messages of one handler. Their signals are aborted when this process may be unable to finish them: at a
 * shutdown, or when a lease or partition is lost.
 */
export class AbortableMessages extends InFlight<DeliveredMessage> {
  constructor(
    private readonly handler: { readonly name: string },
    private readonly onAbandoned: (message: DeliveredMessage, reason: string) => void,
  ) {
    super();
  }

  interruptForShutdown(message: DeliveredMessage): void {
    message.interrupt(this.#closing());
  }

  interruptLease(channel: string, partition: number, offset: number): void {
    for (const message of this) {
      if (message.offset !== offset || message.partition !== partition || message.channel !== channel) continue;
      const detail = `the lease of job ${channel}/${partition}/${offset} was lost; the job may be redelivered to any worker`;
      message.interrupt(new TrunklineError('ABORTED', `${this.handler.name}: ${detail}`));
    }
  }

  abandonAll(): void {
    for (const message of this)
      this.#abandon(message, this.#closing(), 'its handler is closing; a longer drainMs or deadline lets it finish');
  }

  abandonPartition(channel: string, partition: number): void {
    for (const message of this) {
      if (message.partition !== partition || message.channel !== channel) continue;
      const detail = `partition ${channel}/${partition} was revoked; offset ${message.offset} will be redelivered to its next owner`;
      this.#abandon(
        message,
        new TrunklineError('ABORTED', `${this.handler.name}: ${detail}`),
        'its partition was revoked, or the server did not confirm it in time',
      );
    }
  }

  #abandon(message: DeliveredMessage, error: TrunklineError, reason: string): void {
    if (message.isAbandoned) return;
    message.abandon(error);
    if (message.aborted?.code !== 'JOB_CANCELLED') this.onAbandoned(message, reason);
  }

  #closing(): TrunklineError {
    return new TrunklineError('CLOSED', `${this.handler.name}: the bus is closing`, { details: { isShutdown: true } });
  }
}
