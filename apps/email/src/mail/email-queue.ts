import { createHash } from 'node:crypto';
import { Injectable } from '@nestjs/common';
import { Bus, type TrackedEnqueueOptions } from 'trunkline';
import { SendEmail, WEEK_MS } from '../contracts.js';
import type { SendEmail as Email } from '../gen/trunkline/email/v1/email_pb.js';

/** Queues each e-mail once per id and recipient, however often its request or event is repeated within a week. */
@Injectable()
export class EmailQueue {
  constructor(private readonly bus: Bus) {}

  /** For an e-mail that a person is waiting for. It overtakes newsletters. */
  async add(email: Email): Promise<void> {
    await this.#enqueue(email, { priority: 'high' });
  }

  /**
   * Enqueues one e-mail of a newsletter. Resolves with false if that e-mail was enqueued before. Each recipient's
   * domain is a tenant, so a slow domain cannot occupy every SMTP connection. Sets and tenants need the job store;
   * without it, `set` is undefined.
   */
  addToNewsletter(email: Email, set: string | undefined): Promise<boolean> {
    return this.#enqueue(email, set === undefined ? {} : { set, tenant: domainOf(email.to) });
  }

  async #enqueue(email: Email, placement: TrackedEnqueueOptions): Promise<boolean> {
    const id = jobIdOf(email);
    const options = { ...placement, id, key: email.to.toLowerCase() };
    const once = (await this.bus.supports(SendEmail, 'dedupeMs')) && { dedupeId: id, dedupeMs: WEEK_MS };
    // If two processes pass this lookup together, the worker's `idempotent` skips the second job.
    if (once === false && (await this.bus.job(SendEmail, id).status()) !== undefined) return false;
    const { created = true } = await this.bus.enqueue(SendEmail, email, { ...options, ...once });
    return created;
  }
}

/** Identifies an e-mail by its id and recipient. The start is readable, and the hash keeps it within an id's length. */
export function jobIdOf({ id, to }: Pick<Email, 'id' | 'to'>): string {
  const hash = createHash('sha256').update(`${id}\n${to.toLowerCase()}`).digest('base64url');
  return `${id.slice(0, 100).replaceAll(/[^ -~]/g, '_')}.${hash.slice(0, 16)}`;
}

export function domainOf(address: string): string {
  return address.slice(address.lastIndexOf('@') + 1).toLowerCase();
}
