import { isFirstTime } from '@trunkline/kernel';
import type { BusContext } from '../../core/context.js';
import type { MessageHeaders } from '../../core/engine.js';
import { errorMessage } from '../../core/errors/thrown-value.js';
import { type ClaimTicket, completeTicketOf, keepsJobPayloads } from '../../core/messages/claims.js';
import type { PreparedMessage } from './message-builder.js';

interface Upload {
  readonly queue: string;
  readonly ticket: ClaimTicket;
  /** Whether the send interceptors have tried the send only once so far. */
  readonly isOnlyTry: () => boolean;
}

/**
 * Knows the jobs whose payloads this bus has put into the claim store. A ticket in the headers does not prove that,
 * because an interceptor may have copied it from another message.
 */
export class Uploads {
  readonly #uploads = new WeakMap<PreparedMessage, Upload>();

  constructor(private readonly deps: Pick<BusContext, 'claims' | 'logger'>) {}

  add(job: PreparedMessage, queue: string, isOnlyTry: Upload['isOnlyTry']): void {
    const ticket = completeTicketOf(job.message.headers);
    if (ticket !== undefined) this.#uploads.set(job, { queue, ticket, isOnlyTry });
  }

  /** Undefined unless the job's payload was uploaded for it. */
  ticketOf(job: PreparedMessage): ClaimTicket | undefined {
    return this.#uploads.get(job)?.ticket;
  }

  /** Exempts a job's payload from `remove`, because a stored job may name it. */
  keep(job: PreparedMessage): void {
    this.#uploads.delete(job);
  }

  /**
   * Deletes the payload of a job that was not added. Never rejects. The payload stays if an interceptor has tried the send
   * again, because the tries share their headers, and another one may yet add the job with this ticket.
   */
  async remove(job: PreparedMessage): Promise<void> {
    const upload = this.#uploads.get(job);
    if (upload === undefined || !upload.isOnlyTry()) return;
    const { queue, ticket } = upload;
    const owner = keepsJobPayloads(this.deps) ? queue : undefined;
    await this.#remove(queue, ticket, owner, 'payload of a job that was not added');
  }

  /** Deletes a result that was uploaded for a job of `queue`, and that the store will not take. Never rejects. */
  async removeResult(queue: string, headers: MessageHeaders): Promise<void> {
    const ticket = completeTicketOf(headers);
    if (ticket !== undefined) await this.#remove(queue, ticket, undefined, 'result of a cancelled job');
  }

  async #remove(queue: string, ticket: ClaimTicket, owner: string | undefined, subject: string): Promise<void> {
    try {
      await this.deps.claims?.removeUnused?.(ticket, { queue: owner });
    } catch (reason) {
      const text = `${queue}: the large ${subject} could not be deleted, and stays until it expires`;
      if (isFirstTime(this, queue)) this.deps.logger.warn(text, { key: ticket.key, error: errorMessage(reason) });
    }
  }
}
