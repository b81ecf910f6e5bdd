import { Injectable, Logger } from '@nestjs/common';
import { Bus, type Message, Work, exponential, json, queue } from 'trunkline';

export interface Email {
  to: string;
  subject: string;
}

export const SendEmail = queue('email.send', json<Email>(), {
  priorities: true,
  retry: { attempts: 8, backoff: exponential(1_000, 60_000) },
});

@Injectable()
export class EmailService {
  private readonly logger = new Logger(EmailService.name);
  constructor(private readonly bus: Bus) {}

  async welcome(to: string) {
    await this.bus.enqueue(SendEmail, { to, subject: 'Welcome' }, { key: to });
  }

  @Work(SendEmail, { concurrency: 20 })
  send(job: Email, message: Message) {
    this.logger.log(`Sending "${job.subject}" to ${job.to}, attempt ${message.attempt}`);
  }
}
