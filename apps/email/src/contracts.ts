import { dto, exponential, json, proto, queue, topic } from 'trunkline';
import {
  EmailSentSchema,
  NewsletterFinishedSchema,
  SendEmailSchema,
  SuppressionSchema,
} from './gen/trunkline/email/v1/email_pb.js';
import { QueryFinishedSchema } from './gen/trunkline/query/v1/query_pb.js';
import { OrderPlacedEvent } from './order.js';
import { Delivery, Dispatch, Shipment } from './shipment.js';

/** How long a repeated e-mail is recognized. */
export const WEEK_MS = 604_800_000;

/** An order was placed. The key is the customer's address. */
export const OrderPlaced = topic('orders.placed', dto(OrderPlacedEvent));

/** The progress of an order's parcel. The key is the order's id, so a delivery never overtakes its dispatch. */
export const Shipments = topic('shipments', dto(Shipment));
export const Dispatched = Shipments.eventKind('dispatched', dto(Dispatch));
export const Delivered = Shipments.eventKind('delivered', dto(Delivery));

/** The query service has finished a query whose caller gave an address. */
export const QueryFinished = topic('query.finished', proto(QueryFinishedSchema));

/**
 * One e-mail to send. Newsletters have the lower priority. The key is the recipient's address, so each recipient's
 * e-mails of one priority stay in order. The partition count matters only on Apache Kafka, where it limits the workers.
 */
export const SendEmail = queue('email.send', proto(SendEmailSchema), {
  partitions: 4,
  tracked: true,
  priorities: true,
  // A broker keeps the ids of `dedupeMs` only for the retention of their queue.
  retentionMs: WEEK_MS,
  keepFinishedMs: WEEK_MS,
  keepFinishedCount: 1_000_000,
  keepPayloads: true,
  retry: { attempts: 8, backoff: exponential(1_000, 60_000) },
});

/**
 * Published before a newsletter's e-mails are queued, and again when readers are added to it. The key is the
 * newsletter's id.
 */
export const NewsletterStarted = topic('email.newsletters', json<{ id: string; subject: string }>(), {
  partitions: 1,
  retentionMs: WEEK_MS,
});

/** The job that follows the last e-mail of a newsletter. */
export const ReportNewsletter = queue('email.newsletter-reports', proto(NewsletterFinishedSchema));

/** An SMTP server accepted an e-mail. The key is the recipient's address. */
export const EmailSent = topic('email.sent', proto(EmailSentSchema));

/** The suppression list: addresses that must not be e-mailed. The key is the address and the reason. */
export const Suppressions = topic('email.suppressions', proto(SuppressionSchema), {
  partitions: 1,
  compact: true,
  tombstones: true,
});

/** The generated signing key of unsubscribe links, unless `EMAIL_SECRET` is set. Only the first event counts. */
export const LinkSecrets = topic('email.link-secrets', json<string>(), { partitions: 1, compact: true });
