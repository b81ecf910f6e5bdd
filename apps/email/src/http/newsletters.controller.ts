import { randomUUID } from 'node:crypto';
import { Body, Controller, HttpCode, Inject, Post } from '@nestjs/common';
import { ApiAcceptedResponse, ApiOperation, ApiProperty, ApiPropertyOptional, ApiTags } from '@nestjs/swagger';
import {
  ArrayMaxSize,
  ArrayMinSize,
  IsEmail,
  IsOptional,
  IsString,
  Matches,
  MaxLength,
  MinLength,
} from 'class-validator';
import { EMAIL_CONFIG } from '../config.js';
import type { EmailConfig } from '../config.js';
import { Attachments } from '../mail/attachments.js';
import { EmailWorker } from '../mail/email.worker.js';
import { EmailComposer } from '../mail/email-composer.js';
import { WithAttachments, decodeAttachments } from './attachments.dto.js';
import { throwUnavailable } from './unavailable.js';

/** The body of `POST /newsletters`. */
export class SendNewsletter extends WithAttachments {
  @ApiPropertyOptional({
    example: 'spring-2027',
    description: 'Idempotency key: each recipient gets one e-mail per id',
  })
  @IsOptional()
  @Matches(/^[A-Za-z0-9._-]{1,100}$/, { message: 'id must be 1 to 100 letters, digits, dots, dashes or underscores' })
  id?: string;

  @ApiProperty({ example: 'New bells' })
  @Matches(/^[^\r\n]{1,200}$/, { message: 'subject must be 1 to 200 characters on one line' })
  subject!: string;

  @ApiProperty({ example: 'They ring.\n\nCome and hear them.', description: 'A blank line starts a new paragraph' })
  @IsString()
  @MinLength(1)
  @MaxLength(100_000)
  text!: string;

  @ApiProperty({ example: ['ada@example.com'], description: '1 to 1,000 addresses' })
  @ArrayMinSize(1)
  @ArrayMaxSize(1_000)
  @IsEmail({}, { each: true })
  recipients!: string[];
}

/** The response to `POST /newsletters`. */
export class NewsletterAccepted {
  @ApiProperty({ example: 'spring-2027' })
  id!: string;
}

@ApiTags('newsletters')
@Controller('newsletters')
export class NewslettersController {
  constructor(
    private readonly composer: EmailComposer,
    private readonly worker: EmailWorker,
    private readonly attachments: Attachments,
    @Inject(EMAIL_CONFIG) private readonly config: EmailConfig,
  ) {}

  @Post()
  @HttpCode(202)
  @ApiOperation({ summary: 'Sends a newsletter to each recipient who has not unsubscribed' })
  @ApiAcceptedResponse({ type: NewsletterAccepted, description: 'All e-mails are queued' })
  async send(@Body() newsletter: SendNewsletter): Promise<NewsletterAccepted> {
    const { id = randomUUID(), subject, text, recipients } = newsletter;
    const files = decodeAttachments(newsletter, this.config.maxAttachmentBytes);
    const attachments = await this.attachments.store(files, true).catch(throwUnavailable);
    const emails = recipients.map((to) => this.composer.newsletter({ id, subject, text, attachments }, to));
    await Promise.all(emails.map((email) => this.worker.enqueue(email))).catch(throwUnavailable);
    return { id };
  }
}
