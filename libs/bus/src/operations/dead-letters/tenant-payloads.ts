import { JOB_STATES, type JobState } from '@trunkline/job-store';
import { nameInHeaders } from '../../core/jobs/job-names.js';
import { type ClaimTicket, completeTicketOf } from '../../core/messages/claims.js';
import { readHistory } from '../../engine-kit/read-history.js';
import type { GroupFailures } from './group-failures.js';
import { inBatches } from './payload-removal.js';

interface Payload {
  readonly ticket: ClaimTicket;
  /** The queue that a job's payload was stored for. Undefined for a result. */
  readonly queue: string | undefined;
  /** Whether a worker has leased the job, and may therefore be about to fetch the payload. */
  readonly isLeased?: boolean;
}

/**
 * Deletes the large payloads and results of a tenant that is being erased. Each method rejects at the first one that it
 * cannot delete. The erasure calls them before it removes the jobs, whose tickets a second call could not find otherwise.
 */
export class TenantPayloads {
  /** How many were still stored. */
  count = 0;
  readonly #deletedKeys = new Set<string>();
  /** The offset up to which the queue's log has been read. */
  #readUntil = 0;

  constructor(
    private readonly failures: GroupFailures,
    private readonly tenant: string,
  ) {}

  /** Deletes those of the tenant's jobs and dead letters, and of its records before `endOffset`, whose jobs may be gone. */
  async deleteAll(endOffset: number): Promise<void> {
    const { deps, queue } = this.failures;
    if (deps.claims?.removeUnused === undefined) return;
    const [index] = await this.failures.readLetters();
    const tickets = index.ofTenant(this.tenant).map(({ ticket }) => ticket);
    if (this.#readUntil < endOffset) {
      const range = { partition: 0, since: { offset: this.#readUntil }, until: { offset: endOffset } };
      for await (const { headers } of readHistory(deps, queue!, range))
        if (nameInHeaders(headers, 'tenant') === this.tenant) tickets.push(completeTicketOf(headers));
      this.#readUntil = endOffset;
    }
    const payloads = tickets.flatMap((ticket) => (ticket === undefined ? [] : [{ ticket, queue }]));
    await this.#delete([...payloads, ...(await this.#ofJobs(JOB_STATES))]);
  }

  /** Deletes those of the tenant's jobs in these states. */
  async deleteOfJobs(states: readonly JobState[]): Promise<void> {
    if (this.failures.deps.claims?.removeUnused !== undefined) await this.#delete(await this.#ofJobs(states));
  }

  /** Deletes the results that no job names: the job is no longer kept, or its worker crashed after the upload. */
  async deleteUnnamedResults(): Promise<void> {
    const { deps, queue } = this.failures;
    this.count += (await deps.claims?.removeResults?.({ queue: queue!, tenant: this.tenant })) ?? 0;
  }

  async #ofJobs(states: readonly JobState[]): Promise<Payload[]> {
    const { queue } = this.failures;
    const listed = await (await this.failures.jobs())?.list({ tenant: this.tenant }, states);
    const payloads: Payload[] = [];
    await inBatches([...(listed?.values() ?? [])], async (job) => {
      const { message, result } = (await job?.keptHeaders()) ?? {};
      const [ofMessage, ofResult] = [message, result].map((headers) => headers && completeTicketOf(headers));
      if (ofMessage !== undefined) payloads.push({ ticket: ofMessage, queue, isLeased: job?.state === 'running' });
      if (ofResult !== undefined) payloads.push({ ticket: ofResult, queue: undefined });
    });
    return payloads;
  }

  /** A leased job fails if it finds its payload deleted, so those payloads go last, just before the jobs are cancelled. */
  async #delete(payloads: readonly Payload[]): Promise<void> {
    const distinct = new Map(payloads.map((payload) => [payload.ticket.key, payload]));
    const remaining = [...distinct.values()].filter(({ ticket }) => !this.#deletedKeys.has(ticket.key));
    const ordered = remaining.toSorted((a, b) => Number(a.isLeased ?? false) - Number(b.isLeased ?? false));
    await inBatches(ordered, async ({ ticket, queue }) => {
      if (await this.failures.deps.claims?.removeUnused?.(ticket, { queue })) this.count += 1;
      this.#deletedKeys.add(ticket.key);
    });
  }
}
