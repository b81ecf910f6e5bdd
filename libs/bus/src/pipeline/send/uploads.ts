import { isFirstTime } from '@trunkline/kernel';
import type { BusContext } from '../../core/context.js';
import { errorMessage } from '../../core/errors/thrown-value.js';
import { type ClaimTicket, completeTicketOf, keepsJobPayloads } from '../../core/messages/claims.js';
import type { PreparedMessage } from './message-builder.js';

/**
 * Knows the jobs whose payloads this bus has put into the claim store. A ticket in the headers does not prove that,
 * because an interceptor may have copied it from another message.
 */
export class Uploads {
  readonly #uploads = new WeakMap<PreparedMessage, { readonly queue: string; readonly ticket: ClaimTicket }>();

  constructor(private readonly deps: Pick<BusContext, 'claims' | 'logger'>) {}

  add(job: PreparedMessage, queue: string): void {
    const ticket = completeTicketOf(job.message.headers);
    if (ticket !== undefined) this.#uploads.set(job, { queue, ticket });
  }

  /** Undefined unless the job's payload was uploaded for it. */
  ticketOf(job: PreparedMessage): ClaimTicket | undefined {
    return this.#uploads.get(job)?.ticket;
  }

  /** Deletes the payload of a job that was not added. Never rejects: after a failure, it stays until the workers' scan. */
  async remove(job: PreparedMessage): Promise<void> {
    const upload = this.#uploads.get(job);
    if (upload === undefined) return;
    const { queue, ticket } = upload;
    try {
      await this.deps.claims?.removeUnused?.(ticket, { queue: keepsJobPayloads(this.deps) ? queue : undefined });
    } catch (reason) {
      const text = `${queue}: the large payload of a job that was not added could not be deleted, and stays until it expires`;
      if (isFirstTime(this, queue)) this.deps.logger.warn(text, { key: ticket.key, error: errorMessage(reason) });
    }
  }
}
