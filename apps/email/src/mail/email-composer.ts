import { create } from '@bufbuild/protobuf';
import {
  type Attachment,
  type NewsletterFinished,
  type SendEmail,
  SendEmailSchema,
} from '../gen/trunkline/email/v1/email_pb.js';
import type { QueryFinished } from '../gen/trunkline/query/v1/query_pb.js';
import { personalize } from '../lists/placeholders.js';
import type { OrderPlacedEvent } from '../order.js';
import type { UnsubscribeLinks } from '../recipients/unsubscribe-links.js';
import type { Shipment } from '../shipment.js';
import { tableLines } from './table-lines.js';
import type { Templates } from './templates.js';

/** A message to many recipients. Each recipient gets one e-mail per `id`. */
export interface Newsletter {
  readonly id: string;
  readonly subject: string;
  readonly text: string;
  readonly attachments?: Attachment[];
}

export interface Reader {
  readonly to: string;
  /** The values of the placeholders, by column. Without it, the newsletter is sent as written. */
  readonly fields?: Readonly<Record<string, string>>;
}

/** How the e-mails of a newsletter have ended. */
export interface NewsletterCounts {
  readonly sent: number;
  readonly failed: number;
  readonly suppressed: number;
  readonly isCancelled?: boolean;
}

/** The variables of the `order-confirmation` templates. */
interface ConfirmationData {
  readonly id: string;
  readonly name: string;
  readonly lines: readonly { readonly product: string; readonly quantity: number; readonly total: string }[];
  readonly total: string;
}

/** The variables of the `shipment` templates. */
interface ShipmentData {
  readonly orderId: string;
  readonly status: 'dispatched' | 'delivered';
  /** The tracking code, or where the parcel was left. */
  readonly detail: string;
}

/** The variables of the `newsletter` templates. */
interface NewsletterData {
  readonly subject: string;
  readonly text: string;
  readonly unsubscribeUrl: string;
}

/** The variables of the `newsletter-report` templates. */
interface ReportData extends NewsletterCounts {
  readonly subject: string;
}

/** The variables of the `query-result` templates. */
type QueryData = Pick<QueryFinished, 'id' | 'sql' | 'error' | 'rowCount' | 'preview' | 'rowsUrl' | 'warnings'>;

/**
 * Renders the shop's e-mails as jobs for the queue `email.send`. They are rendered before they are queued, so a retry or
 * a much later redrive sends the original content.
 */
export class EmailComposer {
  constructor(
    private readonly templates: Templates,
    private readonly links: UnsubscribeLinks,
  ) {
    // A misspelled variable stops the service from starting, instead of failing every e-mail later.
    const lines = [{ product: 'clock', quantity: 1, total: '9.50' }];
    templates.check('order-confirmation', { id: 'o-1', name: 'Ada', lines, total: '9.50' } satisfies ConfirmationData);
    templates.check('shipment', { orderId: 'o-1', status: 'dispatched', detail: 'TRK-1' } satisfies ShipmentData);
    templates.check('newsletter', {
      subject: 'News',
      text: 'Text',
      unsubscribeUrl: 'https://mail.example.com/unsubscribe',
    } satisfies NewsletterData);
    templates.check('newsletter-report', { subject: 'News', sent: 1, failed: 0, suppressed: 0 } satisfies ReportData);
    const query = { id: 'q-1', sql: 'SELECT 1', error: '', rowCount: 1, preview: ['[1]'], rowsUrl: '' };
    templates.check('query-result', { ...query, warnings: [] } satisfies QueryData);
  }

  confirmation(order: OrderPlacedEvent): SendEmail {
    const lines = order.items.map(({ product, quantity, price }) => ({
      product,
      quantity,
      total: (quantity * price).toFixed(2),
    }));
    const total = order.items.reduce((sum, { quantity, price }) => sum + quantity * price, 0).toFixed(2);
    const rendered = this.templates.render('order-confirmation', {
      id: order.id,
      name: order.name,
      lines,
      total,
    } satisfies ConfirmationData);
    return create(SendEmailSchema, { id: `order-confirmation-${order.id}`, to: order.email, ...rendered });
  }

  shipment({ orderId, email }: Shipment, status: ShipmentData['status'], detail: string): SendEmail {
    const rendered = this.templates.render('shipment', { orderId, status, detail } satisfies ShipmentData);
    return create(SendEmailSchema, { id: `order-${status}-${orderId}`, to: email, ...rendered });
  }

  newsletter({ id, attachments = [], ...content }: Newsletter, to: string, fields?: Reader['fields']): SendEmail {
    const subject = fields ? personalize(content.subject, fields) : content.subject;
    const text = (fields ? personalize(content.text, fields) : content.text).replaceAll(
      /\r\n?|[\v\f\u0085\u2028\u2029]/g,
      '\n',
    );
    const unsubscribeUrl = this.links.create(to);
    const rendered = this.templates.render('newsletter', { subject, text, unsubscribeUrl } satisfies NewsletterData);
    const envelope = { id: newsletterEmailId(id, to), to, unsubscribeUrl, attachments };
    return create(SendEmailSchema, { ...envelope, ...rendered });
  }

  newsletterReport({ id, subject, reportTo }: NewsletterFinished, counts: NewsletterCounts): SendEmail {
    const rendered = this.templates.render('newsletter-report', { subject, ...counts } satisfies ReportData);
    return create(SendEmailSchema, { id: `report-${id}`, to: reportTo, ...rendered });
  }

  queryResult({ id, email, sql, error, rowCount, preview, rowsUrl, warnings }: QueryFinished): SendEmail {
    const link = /^https?:\/\//.test(rowsUrl) ? `${rowsUrl}?format=csv` : '';
    const data: QueryData = { id, sql, error, rowCount, preview: tableLines(preview), rowsUrl: link, warnings };
    return create(SendEmailSchema, { id: `query-${id}`, to: email, ...this.templates.render('query-result', data) });
  }
}

export function newsletterEmailId(newsletterId: string, to: string): string {
  return `newsletter-${newsletterId}-${to.toLowerCase()}`;
}
