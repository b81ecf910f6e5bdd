import { randomUUID } from 'node:crypto';
import { create } from '@bufbuild/protobuf';
import { Body, Controller, HttpCode, Inject, Post } from '@nestjs/common';
import {
  ApiAcceptedResponse,
  ApiBadRequestResponse,
  ApiOperation,
  ApiPayloadTooLargeResponse,
  ApiProperty,
  ApiPropertyOptional,
  ApiTags,
} from '@nestjs/swagger';
import { IsOptional, IsString, Matches, MaxLength, MinLength } from 'class-validator';
import { IsAddress } from '../address.js';
import { EMAIL_CONFIG } from '../config.js';
import type { EmailConfig } from '../config.js';
import { SendEmailSchema } from '../gen/trunkline/email/v1/email_pb.js';
import { Attachments } from '../mail/attachments.js';
import { EmailQueue } from '../mail/email-queue.js';
import { WithAttachments, decodeAttachments } from './attachments.dto.js';
import { throwUnavailable } from './unavailable.js';

/** The body of `POST /emails`. */
export class SendEmailRequest extends WithAttachments {
  @ApiPropertyOptional({
    example: 'invoice-1001',
    description: 'Idempotency key: requests with the same id and recipient send one e-mail within a week',
  })
  @IsOptional()
  @Matches(/^[A-Za-z0-9._-]{1,100}$/, { message: 'id must be 1 to 100 letters, digits, dots, dashes or underscores' })
  id?: string;

  @ApiProperty({ example: 'ada@example.com' })
  @IsAddress()
  @MaxLength(254)
  to!: string;

  @ApiProperty({ example: 'Your invoice' })
  @Matches(/^(?!\s*$)[^\r\n]{1,200}$/, { message: 'subject must be 1 to 200 characters on one line, and not blank' })
  subject!: string;

  @ApiProperty({ example: 'Dear Ada, here it is.' })
  @IsString()
  @MinLength(1)
  @MaxLength(100_000)
  text!: string;

  @ApiPropertyOptional({ example: '<p>Dear Ada, here it is.</p>' })
  @IsOptional()
  @IsString()
  @MaxLength(100_000)
  html?: string;
}

/** The response to `POST /emails`. */
export class EmailAccepted {
  @ApiProperty({ example: 'invoice-1001' })
  id!: string;
}

@ApiTags('e-mails')
@Controller('emails')
export class EmailsController {
  constructor(
    private readonly emails: EmailQueue,
    private readonly attachments: Attachments,
    @Inject(EMAIL_CONFIG) private readonly config: EmailConfig,
  ) {}

  @Post()
  @HttpCode(202)
  @ApiOperation({ summary: 'Sends an e-mail to one recipient, with attachments' })
  @ApiAcceptedResponse({ type: EmailAccepted, description: 'The e-mail is queued' })
  @ApiBadRequestResponse({ description: 'Validation failed; the response lists the invalid fields' })
  @ApiPayloadTooLargeResponse({ description: 'The attachments are too large' })
  async send(@Body() email: SendEmailRequest): Promise<EmailAccepted> {
    const { id = randomUUID(), to, subject, text, html = '' } = email;
    const files = decodeAttachments(email, this.config.maxAttachmentBytes);
    const attachments = await this.attachments.store(files, false).catch(throwUnavailable);
    const job = create(SendEmailSchema, { id: `email-${id}`, to, subject, text, html, attachments });
    await this.emails.add(job).catch(throwUnavailable);
    return { id };
  }
}
