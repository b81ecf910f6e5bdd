import { dto, exponential, proto, queue, topic } from '@trunkline/nest';
import {
  EmailProgressSchema,
  EmailSentSchema,
  SendEmailSchema,
  SuppressionSchema,
} from './gen/trunkline/email/v1/email_pb.js';
import { OrderPlacedEvent } from './order.js';

/** An order was placed. The key is the customer's address. */
export const OrderPlaced = topic('orders.placed', dto(OrderPlacedEvent));

/**
 * One e-mail to send. The key is the recipient's address, so each recipient's e-mails stay in order. The partition
 * count is the maximum number of processes that can share the work.
 */
export const SendEmail = queue('email.send', proto(SendEmailSchema), {
  partitions: 4,
  retry: { attempts: 8, backoff: exponential(1_000, 60_000) },
});

/** An SMTP server accepted an e-mail. The key is the recipient's address. */
export const EmailSent = topic('email.sent', proto(EmailSentSchema));

/** The suppression list: addresses that must not be e-mailed. The key is the address and the reason. */
export const Suppressions = topic('email.suppressions', proto(SuppressionSchema), {
  partitions: 1,
  compact: true,
  tombstones: true,
});

/** Status changes of e-mails, for the live page. */
export const EmailProgressed = topic('email.progress', proto(EmailProgressSchema), { retentionMs: 3_600_000 });
