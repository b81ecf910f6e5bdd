// The examples of docs/limits.md, other than those in apps/examples/src/embeddings.
import { Injectable } from '@nestjs/common';
import {
  BatchFailed,
  Bus,
  type JobMessage,
  type Message,
  Reject,
  RetryLater,
  Work,
  json,
  limit,
  queue,
} from 'trunkline';
import { SendEmail } from './guides/email.service.js';
import { type Email, Mailer } from './mailer.js';

@Injectable()
export class ThrottledWorker {
  constructor(private readonly mailer: Mailer) {}

  @Work(SendEmail, { rate: { count: 10, perMs: 1_000, by: ({ key }) => key ?? '' } })
  async sendSlowly(job: Email) {
    await this.mailer.send(job);
  }
}

@Injectable()
export class BoundedWorker {
  constructor(private readonly mailer: Mailer) {}

  @Work(SendEmail, { concurrency: 4, globalConcurrency: 10 })
  async sendFew(job: Email) {
    await this.mailer.send(job);
  }
}

export interface Contact {
  readonly email: string;
}

export interface Deal {
  /** How many requests the customer's plan allows in ten seconds. */
  readonly planRequests: number;
}

export const SyncContact = queue('contacts.sync', json<Contact>());
export const ImportContacts = queue('contacts.import', json<unknown>(), { tracked: true });
export const PushDeal = queue('deals.push', json<Deal>());

export const Crm = limit('crm', { perMs: 10_000, runs: 100 });

export const CrmPlans = limit('crm-plans', { perMs: 10_000, cost: 1 });

export abstract class CrmClient {
  abstract upsert(customerId: string | undefined, contacts: Contact[]): Promise<void>;
  abstract push(customerId: string | undefined, deal: Deal): Promise<void>;
  abstract list(
    customerId: string | undefined,
    cursor: string | undefined,
  ): Promise<{ contacts: Contact[]; nextCursor?: string | undefined }>;
}

export abstract class ContactStore {
  abstract save(customerId: string | undefined, contacts: Contact[]): Promise<void>;
}

@Injectable()
export class ContactsWorker {
  constructor(private readonly crm: CrmClient) {}

  @Work(SyncContact, { rate: { limit: Crm, by: ({ tenant }) => tenant ?? '' }, batch: { size: 50 }, concurrency: 8 })
  async sync(contacts: Contact[], messages: Message[]) {
    await this.crm.upsert(messages[0]?.tenant, contacts);
  }
}

export function checkKey(response: Pick<Response, 'status'>, contacts: Contact[]): void {
  if (response.status === 401) {
    const revoked = new Reject('the API key was revoked');
    throw new BatchFailed(new Map(contacts.map((_, index) => [index, revoked])));
  }
}

@Injectable()
export class DealsWorker {
  constructor(private readonly crm: CrmClient) {}

  @Work(PushDeal, {
    rate: { limit: CrmPlans, cost: (deal) => 1 / deal.planRequests, by: ({ tenant }) => tenant ?? '' },
  })
  async push(deal: Deal, { tenant }: Message) {
    await this.crm.push(tenant, deal);
  }
}

@Injectable()
export class ImportWorker {
  constructor(
    private readonly crm: CrmClient,
    private readonly contacts: ContactStore,
  ) {}

  @Work(ImportContacts, { rate: { limit: Crm, by: ({ tenant }) => tenant ?? '' } })
  async importPage(_job: unknown, { tenant, checkpoint, saveCheckpoint }: JobMessage<never, string>) {
    const { contacts, nextCursor } = await this.crm.list(tenant, checkpoint);
    await this.contacts.save(tenant, contacts);
    if (nextCursor === undefined) return;
    await saveCheckpoint(nextCursor);
    throw new RetryLater(0);
  }
}

@Injectable()
export class Shops {
  constructor(private readonly bus: Bus) {}

  async sync(shopId: string, contact: Contact) {
    await this.bus.enqueue(SyncContact, contact, { tenant: shopId });
  }

  async planUpgraded(shopId: string) {
    const hold = this.bus.hold(Crm, shopId); // omit the name if the handlers have no `by`
    const untilMs = await hold.untilMs(); // undefined if nothing delays the next run
    await hold.end();
    return untilMs;
  }
}

export async function limitWorkers(bus: Bus) {
  const workers = bus.group(SendEmail);
  await workers.setLimits({ concurrency: 4, globalConcurrency: 10, rate: { count: 100, perMs: 60_000 } });
  await workers.setLimits({ rate: null }); // removes one limit, and keeps the others
  const { concurrency } = await workers.getLimits();
  await workers.clearLimits();
  return concurrency;
}
