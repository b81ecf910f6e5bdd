import { randomUUID } from 'node:crypto';
import { Body, Controller, Get, HttpCode, Inject, NotFoundException, Param, Post } from '@nestjs/common';
import {
  ApiAcceptedResponse,
  ApiOkResponse,
  ApiOperation,
  ApiProperty,
  ApiPropertyOptional,
  ApiTags,
} from '@nestjs/swagger';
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
import { type NewsletterStatus, Newsletters } from '../mail/newsletters.js';
import { WithAttachments, decodeAttachments } from './attachments.dto.js';
import { throwUnavailable } from './unavailable.js';

const ID_PATTERN = /^[A-Za-z0-9._-]{1,100}$/;

/** The body of `POST /newsletters`. */
export class SendNewsletter extends WithAttachments {
  @ApiPropertyOptional({
    example: 'spring-2027',
    description: 'Idempotency key: each recipient gets one e-mail per id',
  })
  @IsOptional()
  @Matches(ID_PATTERN, { message: 'id must be 1 to 100 letters, digits, dots, dashes or underscores' })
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

  @ApiPropertyOptional({ example: 'editor@example.com', description: 'Receives a report after the last e-mail' })
  @IsOptional()
  @IsEmail()
  @MaxLength(254)
  reportTo?: string;
}

/** The response to `POST /newsletters`. */
export class NewsletterAccepted {
  @ApiProperty({ example: 'spring-2027' })
  id!: string;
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

  @ApiProperty()
  suppressed!: number;
}

@ApiTags('newsletters')
@Controller('newsletters')
export class NewslettersController {
  constructor(
    private readonly newsletters: Newsletters,
    private readonly attachments: Attachments,
    @Inject(EMAIL_CONFIG) private readonly config: EmailConfig,
  ) {}

  @Post()
  @HttpCode(202)
  @ApiOperation({ summary: 'Sends a newsletter to each recipient who has not unsubscribed' })
  @ApiAcceptedResponse({ type: NewsletterAccepted, description: 'All e-mails are queued' })
  async send(@Body() newsletter: SendNewsletter): Promise<NewsletterAccepted> {
    const { id = randomUUID(), subject, text, recipients, reportTo } = newsletter;
    const files = decodeAttachments(newsletter, this.config.maxAttachmentBytes);
    const attachments = await this.attachments.store(files, true).catch(throwUnavailable);
    await this.newsletters.send({ id, subject, text, attachments }, recipients, reportTo ?? '').catch(throwUnavailable);
    return { id };
  }

  @Get(':id')
  @ApiOperation({ summary: 'Counts the e-mails of a newsletter by outcome' })
  @ApiOkResponse({ type: NewsletterStatusDto })
  async get(@Param('id') id: string): Promise<NewsletterStatusDto> {
    const status = ID_PATTERN.test(id) ? await this.newsletters.status(id).catch(throwUnavailable) : undefined;
    if (status === undefined) throw new NotFoundException(`newsletter ${id} not found; its counts are kept for a week`);
    return status;
  }
}
