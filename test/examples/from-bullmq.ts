import { Injectable } from '@nestjs/common';
import { Bus, type Message, Reject, Work, exponential, json, queue } from 'trunkline';

export const SendMail = queue('mail.send', json<{ to: string }>(), {
  retry: { attempts: 5, backoff: exponential(1_000, 60_000) },
});

@Injectable()
export class Mails {
  readonly sent: string[] = [];
  constructor(private readonly bus: Bus) {}

  async remind(to: string, delayMs: number) {
    await this.bus.enqueue(SendMail, { to }, { delayMs, dedupeId: `reminder:${to}` });
  }

  @Work(SendMail, { concurrency: 10, order: 'none', idempotent: { ttlMs: 3_600_000 } })
  send({ to }: { to: string }, message: Message) {
    if (!to.includes('@')) throw new Reject(`${to} is not an address`); // BullMQ: UnrecoverableError
    this.sent.push(`${to}, attempt ${message.attempt}`);
  }
}
