import { ApiProperty, ApiPropertyOptional, OmitType, PickType } from '@nestjs/swagger';
import { ArrayMaxSize, ArrayMinSize, IsNotIn, IsOptional, IsString, Matches, MaxLength } from 'class-validator';
import { IsAddress } from '../address.js';
import type { RowError } from '../lists/reader-list.js';
import type { NewsletterPreview } from '../mail/newsletter-previews.js';
import type { NewsletterStatus } from '../mail/newsletters.js';
import type { RecentNewsletter } from '../mail/recent-newsletters.js';
import { WithAttachments } from './attachments.dto.js';

export const ID_PATTERN = /^[A-Za-z0-9._-]{1,100}$/;

/** The body of `POST /newsletters`. */
export class SendNewsletter extends WithAttachments {
  @ApiPropertyOptional({
    example: 'spring-2027',
    description: 'Idempotency key: each recipient gets one e-mail per id',
  })
  @IsOptional()
  @Matches(ID_PATTERN, { message: 'id must be 1 to 100 letters, digits, dots, dashes or underscores' })
  @IsNotIn(['.', '..'], { message: 'id must not be . or .., which cannot be part of a URL' })
  id?: string;

  @ApiProperty({ example: 'New bells' })
  @Matches(/^(?!\s*$)[^\r\n]{1,200}$/, { message: 'subject must be 1 to 200 characters on one line, and not blank' })
  subject!: string;

  @ApiProperty({ example: 'They ring.\n\nCome and hear them.', description: 'A blank line starts a new paragraph' })
  @IsString()
  @Matches(/\S/, { message: 'text must not be blank' })
  @MaxLength(100_000)
  text!: string;

  @ApiProperty({ example: ['ada@example.com'], description: '1 to 1,000 addresses' })
  @ArrayMinSize(1)
  @ArrayMaxSize(1_000)
  @IsAddress({ each: true })
  recipients!: string[];

  @ApiPropertyOptional({ example: 'editor@example.com', description: 'Receives a report after the last e-mail' })
  @IsOptional()
  @IsAddress()
  @MaxLength(254)
  reportTo?: string;
}

/** The response to `POST /newsletters`. */
export class NewsletterAccepted {
  @ApiProperty({ example: 'spring-2027' })
  id!: string;

  @ApiProperty({ description: 'The new e-mails. An address that already has one with this id gets no other.' })
  queued!: number;

  @ApiProperty({
    description: 'The readers whose address came earlier in the list, or in an earlier request with this id',
  })
  repeated!: number;

  @ApiProperty({ description: 'The readers whose address is on the suppression list' })
  suppressed!: number;

  @ApiProperty({ type: [String], description: 'Likely mistakes that did not stop the newsletter' })
  warnings!: string[];
}

/** The form of `POST /newsletters/csv`. */
export class UploadNewsletter extends PickType(SendNewsletter, ['id', 'subject', 'text', 'reportTo']) {
  @ApiProperty({ type: 'string', format: 'binary', description: 'A CSV file with a column of addresses' })
  @IsOptional()
  list?: unknown;

  @ApiPropertyOptional({ example: 'utf-8', description: 'The encoding of a list without a byte order mark' })
  @IsOptional()
  @MaxLength(100)
  encoding?: string;
}

/** The response to `POST /newsletters/csv`. */
export class ListAccepted extends NewsletterAccepted {
  @ApiProperty({ description: 'The valid rows. A repeated address gets one e-mail.' })
  accepted!: number;

  @ApiProperty({ description: 'The rows whose address the list marks as unsubscribed or bounced' })
  unsubscribed!: number;

  @ApiProperty({ type: [String], example: ['Status'], description: 'The columns that mark a row as unsubscribed' })
  optOutColumns!: string[];

  @ApiProperty({ description: 'The bad rows' })
  rejected!: number;

  @ApiProperty({
    type: [Object],
    description: 'The first 1,000 bad rows',
    example: [{ line: 7, reason: '"ada" is not an e-mail address' }],
  })
  errors!: RowError[];
}

/** The response to `POST /newsletters/preview`. */
export class ListPreview extends OmitType(ListAccepted, ['id', 'queued']) implements NewsletterPreview {
  @ApiProperty({ description: 'The accepted rows that would get an e-mail' })
  toSend!: number;

  @ApiProperty({
    description: 'The accepted rows whose address already has an e-mail with this id. They are not in `repeated`.',
  })
  alreadyQueued!: number;

  @ApiPropertyOptional({
    type: Object,
    description: 'The first e-mail that would be sent, as plain text',
    example: { to: 'ada@example.com', subject: 'New bells', text: 'Dear Ada, they ring.' },
  })
  email?: { to: string; subject: string; text: string };
}

/** The response to `GET /newsletters/ID`. */
export class NewsletterStatusDto implements NewsletterStatus {
  @ApiProperty({ description: 'Whether every e-mail was sent, has failed or was suppressed' })
  isFinished!: boolean;

  @ApiProperty({ description: 'E-mails that are queued, in flight or awaiting a retry' })
  waiting!: number;

  @ApiProperty()
  sent!: number;

  @ApiProperty()
  failed!: number;

  @ApiProperty({ description: 'E-mails that were left out, for a suppressed address or by the cancellation' })
  suppressed!: number;

  @ApiPropertyOptional({ description: 'Present if the newsletter was cancelled' })
  isCancelled?: boolean;

  @ApiPropertyOptional({
    description: 'Present until its whole list is queued. After an interruption, send that again.',
  })
  isIncomplete?: boolean;
}

/** An item of `GET /newsletters`. */
export class ListedNewsletter extends NewsletterStatusDto implements RecentNewsletter {
  @ApiProperty({ example: 'spring-2027' })
  id!: string;

  @ApiProperty({ example: 'New bells' })
  subject!: string;

  @ApiProperty({ description: 'When it last got new readers, as a Unix timestamp in milliseconds' })
  startedAtMs!: number;
}
