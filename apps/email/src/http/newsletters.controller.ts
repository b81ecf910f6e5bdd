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
import { InvalidList } from '../lists/list-layout.js';
import { ReaderList } from '../lists/reader-list.js';
import { Attachments } from '../mail/attachments.js';
import type { Newsletter, Reader } from '../mail/email-composer.js';
import { NewsletterPreviews } from '../mail/newsletter-previews.js';
import { NewsletterClosed, type NewsletterStatus, Newsletters } from '../mail/newsletters.js';
import { RecentNewsletters } from '../mail/recent-newsletters.js';
import { UnsubscribeLinks, isLocalUrl } from '../recipients/unsubscribe-links.js';
import { decodeAttachments } from './attachments.dto.js';
import { receiveList } from './list-upload.js';
import {
  ID_PATTERN,
  ListAccepted,
  ListPreview,
  ListedNewsletter,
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
    private readonly recent: RecentNewsletters,
    private readonly previews: NewsletterPreviews,
    private readonly attachments: Attachments,
    private readonly links: UnsubscribeLinks,
    @Inject(EMAIL_CONFIG) private readonly config: EmailConfig,
  ) {}

  @Post()
  @HttpCode(202)
  @ApiOperation({ summary: 'Sends a newsletter to each recipient who has not unsubscribed' })
  @ApiAcceptedResponse({ type: NewsletterAccepted, description: 'All e-mails are queued' })
  async send(@Body() newsletter: SendNewsletter): Promise<NewsletterAccepted> {
    this.#requireReachableLinks();
    const { id = randomUUID(), subject, text, recipients, reportTo } = newsletter;
    const files = decodeAttachments(newsletter, this.config.maxAttachmentBytes);
    const attachments = await this.attachments.store(files, true).catch(throwUnavailable);
    const readers = recipients.map((to) => ({ to }));
    return await this.#queue({ id, subject, text, attachments }, readers, reportTo);
  }

  @Post('csv')
  @HttpCode(202)
  @ApiOperation({ summary: 'Sends a newsletter to a CSV list, and fills in {{column}} or {{column|default}}' })
  @ApiConsumes('multipart/form-data')
  @ApiBody({ type: UploadNewsletter })
  @ApiAcceptedResponse({ type: ListAccepted, description: 'The e-mails of all valid rows are queued' })
  async upload(@Req() request: FastifyRequest): Promise<ListAccepted> {
    this.#requireReachableLinks();
    const { form, path } = await receiveList(request);
    const { id = randomUUID(), subject, text, reportTo, encoding } = form;
    const list = new ReaderList(path, { subject, text }, encoding);
    const { warnings, ...counts } = await this.#queue({ id, subject, text }, list, reportTo);
    return { ...counts, ...list.report, warnings: [...list.warnings, ...warnings] };
  }

  @Post('preview')
  @HttpCode(200)
  @ApiOperation({ summary: 'Counts who in a CSV list would get an e-mail and renders the first, but queues nothing' })
  @ApiConsumes('multipart/form-data')
  @ApiBody({ type: UploadNewsletter })
  @ApiOkResponse({ type: ListPreview })
  async preview(@Req() request: FastifyRequest): Promise<ListPreview> {
    const { form, path } = await receiveList(request);
    const { id = randomUUID(), subject, text, encoding } = form;
    const list = new ReaderList(path, { subject, text }, encoding);
    const earlier = await this.newsletters.requireOpen({ id, subject }).catch(throwHttpError);
    const preview = await this.previews
      .create({ id, subject, text }, list, earlier !== undefined)
      .catch(throwHttpError);
    const reuse = earlier === undefined ? [] : [reuseWarning(id, earlier)];
    return { ...preview, ...list.report, warnings: [...reuse, ...list.warnings, ...this.links.warnings] };
  }

  @Get()
  @ApiOperation({ summary: 'Lists the newest newsletters of the last week, and older unfinished ones' })
  @ApiOkResponse({ type: [ListedNewsletter] })
  list(): Promise<ListedNewsletter[]> {
    return this.recent.list().catch(throwUnavailable);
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

  /** A mail server on this machine, as in the demo, usually delivers nothing, so it only gets the warning. */
  #requireReachableLinks(): void {
    const [problem] = this.links.warnings;
    if (problem !== undefined && !isLocalUrl(this.config.smtpUrl)) throw new ConflictException(problem);
  }

  async #queue(newsletter: Newsletter, readers: ReaderList | Reader[], reportTo = ''): Promise<NewsletterAccepted> {
    const { isReused, ...counts } = await this.newsletters.send(newsletter, readers, reportTo).catch(throwHttpError);
    const skipped = skipWarnings(newsletter.id, counts.repeated, isReused);
    return { id: newsletter.id, ...counts, warnings: [...skipped, ...this.links.warnings] };
  }
}

function skipWarnings(id: string, count: number, isReused: boolean): string[] {
  if (count === 0) return [];
  const skipped = count === 1 ? '1 e-mail was skipped' : `${count} e-mails were skipped`;
  // If the list only repeats an address, sending it with another id would mail every reader twice.
  const advice = isReused ? '; if this is a new newsletter, give it another id' : '';
  return [`${skipped} as repeated: each address gets one e-mail with the id ${id}${advice}`];
}

function reuseWarning(id: string, { isIncomplete = false }: NewsletterStatus): string {
  return isIncomplete
    ? `newsletter ${id} is incomplete; send the whole list again with the same id, and each reader gets only one e-mail`
    : `newsletter ${id} exists, and its readers will be skipped; keep the id to continue it, and change it only for a new newsletter`;
}

function throwHttpError(reason: unknown): never {
  if (reason instanceof InvalidList) throw new BadRequestException(reason.message);
  if (reason instanceof NewsletterClosed) throw new ConflictException(reason.message);
  throwUnavailable(reason);
}
