import { randomUUID } from 'node:crypto';
import {
  BadRequestException,
  Body,
  ConflictException,
  Controller,
  Delete,
  Get,
  HttpCode,
  Inject,
  NotFoundException,
  Param,
  Post,
  Req,
} from '@nestjs/common';
import { ApiAcceptedResponse, ApiBody, ApiConsumes, ApiOkResponse, ApiOperation, ApiTags } from '@nestjs/swagger';
import type { FastifyRequest } from 'fastify';
import { EMAIL_CONFIG } from '../config.js';
import type { EmailConfig } from '../config.js';
import { placeholdersOf } from '../lists/placeholders.js';
import { InvalidList } from '../lists/list-layout.js';
import { ReaderList } from '../lists/reader-list.js';
import { Attachments } from '../mail/attachments.js';
import { NewsletterClosed, Newsletters } from '../mail/newsletters.js';
import { UnsubscribeLinks } from '../recipients/unsubscribe-links.js';
import { decodeAttachments } from './attachments.dto.js';
import { receiveList } from './list-upload.js';
import {
  ID_PATTERN,
  ListAccepted,
  NewsletterAccepted,
  NewsletterStatusDto,
  SendNewsletter,
  UploadNewsletter,
} from './newsletters.dto.js';
import { throwUnavailable } from './unavailable.js';

@ApiTags('newsletters')
@Controller('newsletters')
export class NewslettersController {
  constructor(
    private readonly newsletters: Newsletters,
    private readonly attachments: Attachments,
    private readonly links: UnsubscribeLinks,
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
    const readers = recipients.map((to) => ({ to }));
    await this.newsletters.send({ id, subject, text, attachments }, readers, reportTo ?? '').catch(throwHttpError);
    return { id, warnings: this.links.warnings };
  }

  @Post('csv')
  @HttpCode(202)
  @ApiOperation({ summary: 'Sends a newsletter to a CSV list, and fills in {{column}} or {{column|default}}' })
  @ApiConsumes('multipart/form-data')
  @ApiBody({ type: UploadNewsletter })
  @ApiAcceptedResponse({ type: ListAccepted, description: 'The e-mails of all valid rows are queued' })
  async upload(@Req() request: FastifyRequest): Promise<ListAccepted> {
    const { form, path } = await receiveList(request);
    const { id = randomUUID(), subject, text, reportTo = '', encoding } = form;
    const list = new ReaderList(path, [subject, text].flatMap(placeholdersOf), encoding);
    await this.newsletters.send({ id, subject, text }, list, reportTo).catch(throwHttpError);
    return { id, ...list.report, warnings: [...list.warnings, ...this.links.warnings] };
  }

  @Delete(':id')
  @ApiOperation({ summary: 'Cancels the e-mails of a newsletter that have not been sent' })
  @ApiOkResponse({ type: NewsletterStatusDto })
  async cancel(@Param('id') id: string): Promise<NewsletterStatusDto> {
    await this.get(id);
    await this.newsletters.cancel(id).catch(throwUnavailable);
    return await this.get(id);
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

function throwHttpError(reason: unknown): never {
  if (reason instanceof InvalidList) throw new BadRequestException(reason.message);
  if (reason instanceof NewsletterClosed) throw new ConflictException(reason.message);
  throwUnavailable(reason);
}
