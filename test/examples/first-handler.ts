// The first example of the README.
import { Injectable } from '@nestjs/common';
import { type Bus, Work, json, queue } from 'trunkline';

export const SendEmail = queue('email.send', json<{ to: string }>());

export abstract class Mailer {
  abstract send(to: string): Promise<void>;
}

@Injectable()
export class Emails {
  constructor(private readonly mailer: Mailer) {}

  @Work(SendEmail) // a method of any provider; if it throws, the job is retried
  async send(job: { to: string }) {
    await this.mailer.send(job.to);
  }
}

export async function welcome(bus: Bus): Promise<void> {
  await bus.enqueue(SendEmail, { to: 'ada@example.com' });
}
