// The examples of docs/failures.md.
import { Injectable } from '@nestjs/common';
import { type Bus, Reject, RetryLater, Work, exponential } from 'trunkline';
import { redisDedupeStore } from 'trunkline/redis';
import { type Email, Mailer, UnknownMailbox } from './mailer.js';
import { SendEmail } from './queues.js';

@Injectable()
export class RetryingWorker {
  constructor(private readonly mailer: Mailer) {}

  @Work(SendEmail, { retry: { attempts: 8, backoff: exponential(1_000, 60_000), never: [UnknownMailbox] } })
  async send(job: Email) {
    if (!job.to.includes('@')) throw new Reject('invalid address');
    if (this.mailer.isThrottled) throw new RetryLater(30_000);
    await this.mailer.send(job);
  }
}

export async function redriveRejected(bus: Bus) {
  const report: string[] = [];
  const deadLetters = bus.deadLetters('email.send.workers');
  for await (const { error, attempts } of deadLetters.list()) report.push(`${error.text} (${attempts})`);
  const { redriven } = await deadLetters.redrive({ where: ({ error }) => error.code === 'REJECTED', perSecond: 50 });
  return { report, redriven };
}

@Injectable()
export class BreakerWorker {
  constructor(readonly mailer: Mailer) {}

  @Work(SendEmail, { breaker: true })
  async sendWhileReachable(job: Email) {
    await this.mailer.send(job);
  }
}

export function createIdempotentWorker() {
  const store = redisDedupeStore({ url: 'redis://localhost:6379' }); // from trunkline/redis

  @Injectable()
  class IdempotentWorker {
    constructor(readonly mailer: Mailer) {}

    @Work(SendEmail, { idempotent: { ttlMs: 86_400_000, store } })
    async sendUnlessSent(job: Email) {
      await this.mailer.send(job);
    }
  }
  return IdempotentWorker;
}
