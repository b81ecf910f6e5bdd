// The mail service that the examples of queues and failures use.
import { Injectable } from '@nestjs/common';

export interface Email {
  readonly to: string;
  readonly subject: string;
}

export class UnknownMailbox extends Error {}

@Injectable()
export class Mailer {
  readonly sent: Email[] = [];
  isThrottled = false;

  async send(email: Email, signal?: AbortSignal): Promise<void> {
    signal?.throwIfAborted();
    if (email.to.startsWith('unknown@')) throw new UnknownMailbox('unknown mailbox');
    this.sent.push(email);
  }
}
