// The examples of docs/limits.md, other than those in apps/examples/src/embeddings.
import { Injectable } from '@nestjs/common';
import { type Bus, type Message, Work, json, limit, queue } from 'trunkline';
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

export interface Contact {
  readonly email: string;
}

export const SyncContact = queue('contacts.sync', json<Contact>());

export const Crm = limit('crm', { perMs: 10_000, runs: 100 });

export abstract class CrmClient {
  abstract upsert(customerId: string | undefined, contacts: Contact[]): Promise<void>;
}

@Injectable()
export class ContactsWorker {
  constructor(private readonly crm: CrmClient) {}

  @Work(SyncContact, { rate: { limit: Crm, by: ({ tenant }) => tenant ?? '' }, batch: { size: 50 }, concurrency: 8 })
  async sync(contacts: Contact[], messages: Message[]) {
    await this.crm.upsert(messages[0]?.tenant, contacts);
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
