// The examples of docs/queues.md.
import { Injectable } from '@nestjs/common';
import { BatchFailed, Bus, type Message, Schedule, type ScheduledRun, Work } from 'trunkline';
import { cron, json, queue } from 'trunkline';
import { SendEmail } from './guides/email.service.js';
import { type Email, Mailer } from './mailer.js';

export { SendEmail };

@Injectable()
export class EmailWorker {
  constructor(private readonly mailer: Mailer) {}

  @Work(SendEmail, { concurrency: 20 })
  async send(job: Email, { signal }: Message) {
    await this.mailer.send(job, signal);
  }

  @Schedule('daily-report', cron('0 3 * * *', { timeZone: 'Europe/Berlin' }))
  async report({ atMs }: ScheduledRun) {
    await this.mailer.send({ to: 'team@example.com', subject: `Report for ${new Date(atMs).toISOString()}` });
  }
}

@Injectable()
export class BatchWorker {
  constructor(private readonly mailer: Mailer) {}

  @Work(SendEmail, { batch: { size: 100, waitMs: 50 }, order: 'none' })
  async sendMany(jobs: Email[]) {
    const results = await Promise.allSettled(jobs.map((job) => this.mailer.send(job)));
    const failures = new Map<number, unknown>();
    for (const [index, result] of results.entries()) {
      if (result.status === 'rejected') failures.set(index, result.reason);
    }
    if (failures.size > 0) throw new BatchFailed(failures);
  }
}

export async function enqueue(bus: Bus, email: Email) {
  await bus.enqueue(SendEmail, email, { key: email.to });
}

export async function enqueueMany(bus: Bus, emails: Email[]) {
  for (let start = 0; start < emails.length; start += 1_000) {
    const chunk = emails.slice(start, start + 1_000);
    await Promise.all(chunk.map((email) => bus.enqueue(SendEmail, email)));
  }
}

export async function enqueueDelayed(bus: Bus, email: Email, tomorrow: Date, nextWeek: Date) {
  await bus.enqueue(SendEmail, email, { delayMs: 60_000 });
  await bus.enqueue(SendEmail, email, { at: tomorrow, expiresAt: nextWeek });
}

export async function enqueueUrgent(bus: Bus, email: Email) {
  await bus.enqueue(SendEmail, email, { priority: 'high' });
}

export async function enqueueWelcome(bus: Bus, email: Email) {
  await bus.enqueue(SendEmail, email, { dedupeId: `welcome-${email.to}`, dedupeMs: 3_600_000 });
}

export async function drainWorkers(bus: Bus) {
  const workers = bus.group(SendEmail);
  await workers.pause();
  await workers.drain({ timeoutMs: 60_000 }); // resolves when no job is running in any process
  await workers.resume();
}

export function pauseLocally(bus: Bus) {
  bus.handler('work email.send')?.pause();
}

interface Balance {
  readonly account: string;
  readonly cents: number;
}

export const SetBalance = queue('balance.set', json<Balance>());

@Injectable()
export class BalanceWorker {
  constructor(private readonly db: { query(sql: string, values: unknown[]): Promise<unknown> }) {}

  @Work(SetBalance)
  async setBalance({ account, cents }: Balance, { fencingToken }: Message) {
    const sql = 'UPDATE accounts SET cents = $1, token = $2 WHERE id = $3 AND token <= $2';
    await this.db.query(sql, [cents, fencingToken, account]);
  }
}
