import { type Bus, json, proto, queue } from 'trunkline';
import { SendEmailSchema } from '../gen/trunkline/email/v1/email_pb.js';
import type { NewsletterBatch } from '../mail/newsletters.js';

/** An e-mail from `POST /emails`, on its way to `email.send`. */
export const RequestEmail = queue('email.requests', proto(SendEmailSchema));

/** `forgotten`: nothing was queued, because some readers may have received the newsletter already. */
export type BatchOutcome = 'queued' | 'forgotten';

/** Some readers of a newsletter, whose e-mails are to be queued. The key is the newsletter's id. */
export const ExpandNewsletter = queue('email.newsletter-batches', json<NewsletterBatch>(), {
  tracked: true,
  result: json<BatchOutcome>(),
});

/**
 * Version 0.3.0 recognizes repeats with these queues and other job ids. An installation that has them keeps both, so
 * that either release recognizes what the other has sent.
 */
export async function hasEarlierQueues(bus: Bus): Promise<boolean> {
  return await hasChannel(bus, RequestEmail.name);
}

export async function hasChannel(bus: Bus, name: string): Promise<boolean> {
  return (await bus.connection.engine.capabilities.hasChannel?.(name)) === true;
}
