import { Controller, Get, HttpCode, Post } from '@nestjs/common';
import { ApiOkResponse, ApiOperation, ApiProperty, ApiTags } from '@nestjs/swagger';
import { Bus, type DeadLetterBox } from 'trunkline';
import { SendEmail } from '../contracts.js';
import { throwUnavailable } from './unavailable.js';

/** The maximum number of dead letters in a response. The count includes all of them. */
const MAX_LISTED = 100;

/** An e-mail that could not be sent. */
export class DeadEmail {
  @ApiProperty({ example: 'ada@example.com' })
  to!: string;

  @ApiProperty({ example: 'SMTP 550 no such mailbox' })
  reason!: string;

  @ApiProperty({ description: 'The number of delivery attempts' })
  attempts!: number;

  @ApiProperty({ description: 'Unix timestamp in milliseconds' })
  diedAtMs!: number;
}

export class DeadEmails {
  @ApiProperty({ description: 'The number of dead letters that have not been redriven' })
  count!: number;

  @ApiProperty({ type: [DeadEmail], description: 'Newest first, at most 100' })
  newest!: DeadEmail[];
}

export class RedriveResult {
  @ApiProperty({ description: 'The number of e-mails put back in the queue' })
  redriven!: number;

  @ApiProperty({ description: 'The number of e-mails skipped because they were already redriven three times' })
  quarantined!: number;
}

@ApiTags('dead letters')
@Controller('dead-letters')
export class DeadLettersController {
  readonly #deadLetters: DeadLetterBox;

  constructor(bus: Bus) {
    this.#deadLetters = bus.deadLetters(bus.group(SendEmail).name);
  }

  @Get()
  @ApiOperation({ summary: 'Lists the e-mails that could not be sent' })
  @ApiOkResponse({ type: DeadEmails })
  async list(): Promise<DeadEmails> {
    const newest: DeadEmail[] = [];
    let count = 0;
    for await (const { isRedriven, key, error, attempts, diedAtMs } of this.#deadLetters.list()) {
      if (isRedriven) continue;
      count += 1;
      newest.push({ to: Buffer.from(key ?? []).toString(), reason: error.text, attempts, diedAtMs });
      if (newest.length > MAX_LISTED) newest.shift();
    }
    return { count, newest: newest.toReversed() };
  }

  @Post('redrive')
  @HttpCode(200)
  @ApiOperation({ summary: 'Puts all dead letters back in the queue, in order' })
  @ApiOkResponse({ type: RedriveResult })
  async redrive(): Promise<RedriveResult> {
    const { redriven, quarantined } = await this.#deadLetters.redrive().catch(throwUnavailable);
    return { redriven, quarantined };
  }
}
