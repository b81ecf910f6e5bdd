import {
  BadRequestException,
  Body,
  Controller,
  ForbiddenException,
  HttpCode,
  Inject,
  Logger,
  Post,
  Query,
} from '@nestjs/common';
import {
  ApiBody,
  ApiNoContentResponse,
  ApiOperation,
  ApiProperty,
  ApiPropertyOptional,
  ApiTags,
} from '@nestjs/swagger';
import { isValidAddress } from '../address.js';
import { EMAIL_CONFIG } from '../config.js';
import type { EmailConfig } from '../config.js';
import { SuppressionReason } from '../gen/trunkline/email/v1/email_pb.js';
import { namesOtherCause } from '../mail/smtp-replies.js';
import { SuppressionList } from '../recipients/suppressions.js';
import { throwUnavailable } from './unavailable.js';

/** A delivery event from a mail provider. These are the fields of SendGrid's event webhook that the service uses. */
export class MailEvent {
  @ApiProperty({ example: 'ada@example.com' })
  email!: string;

  @ApiProperty({ example: 'bounce', description: '`bounce`, `spamreport` or `unsubscribe`; other events are ignored' })
  event!: string;

  @ApiPropertyOptional({
    example: 'bounce',
    description: 'The kind of bounce; `blocked` does not suppress the address',
  })
  type?: string;

  @ApiPropertyOptional({
    example: '550 5.1.1 no such mailbox',
    description: 'A bounce for a full mailbox, a limit or a policy does not suppress the address',
  })
  reason?: string;
}

const MAX_REASON_LENGTH = 1_000;

/** The webhook for bounces and complaints that occur after the SMTP server has accepted an e-mail. */
@ApiTags('recipients')
@Controller('bounces')
export class BouncesController {
  readonly #logger = new Logger('Bounces');

  constructor(
    private readonly suppressions: SuppressionList,
    @Inject(EMAIL_CONFIG) private readonly config: EmailConfig,
  ) {}

  @Post()
  @HttpCode(204)
  @ApiOperation({ summary: 'Receives delivery events from a mail provider' })
  @ApiBody({ type: [MailEvent] })
  @ApiNoContentResponse({
    description: 'Every valid event is stored; malformed ones are skipped. After a 5xx, send it again',
  })
  async receive(@Body() body: unknown, @Query('token') token = ''): Promise<void> {
    const { bouncesToken } = this.config;
    if (bouncesToken === '') throw new ForbiddenException('set EMAIL_BOUNCES_TOKEN, and pass it as ?token=');
    if (token !== bouncesToken) {
      throw new ForbiddenException('the token query parameter does not match EMAIL_BOUNCES_TOKEN');
    }
    if (!Array.isArray(body)) throw new BadRequestException('the body must be a JSON array of events');
    // A provider resends a rejected batch unchanged, so one malformed event must not reject the others.
    const events = body.flatMap((item) => parseEvent(item) ?? []);
    if (events.length < body.length) {
      this.#logger.warn(
        `skipped ${body.length - events.length} of ${body.length} events: invalid email, event or type`,
      );
    }
    await Promise.all(events.map((event) => this.#apply(event))).catch(throwUnavailable);
  }

  async #apply({ email, event, type, reason = '' }: MailEvent): Promise<void> {
    const detail = `the provider reported ${event}${reason === '' ? '' : `: ${reason}`}`;
    if (event === 'bounce' && type !== 'blocked' && !namesOtherCause(reason)) {
      await this.suppressions.add(email, SuppressionReason.BOUNCED, detail);
    } else if (event === 'spamreport' || event === 'unsubscribe') {
      await this.suppressions.add(email, SuppressionReason.UNSUBSCRIBED, detail);
    }
  }
}

/** Undefined for a malformed event. Unknown fields are ignored, and a reason is only descriptive, so it is never an error. */
function parseEvent(item: unknown): MailEvent | undefined {
  const { email, event, type, reason } = Object(item) as Partial<Record<keyof MailEvent, unknown>>;
  if (!isValidAddress(email)) return undefined;
  const bounceType = type ?? '';
  if (typeof event !== 'string' || typeof bounceType !== 'string') return undefined;
  return {
    email,
    event,
    type: bounceType,
    reason: typeof reason === 'string' ? reason.slice(0, MAX_REASON_LENGTH) : '',
  };
}
