import { Controller, Delete, Get, HttpCode, Query } from '@nestjs/common';
import { ApiOkResponse, ApiOperation, ApiProperty, ApiTags } from '@nestjs/swagger';
import { IsIn } from 'class-validator';
import { IsAddress } from '../address.js';
import { SuppressionReason } from '../gen/trunkline/email/v1/email_pb.js';
import { SuppressionList } from '../recipients/suppressions.js';
import { throwUnavailable } from './unavailable.js';

const MAX_LISTED = 100;
const REASONS = ['UNSUBSCRIBED', 'BOUNCED'] as const;

export class SuppressedAddress {
  @ApiProperty({ example: 'ada@example.com' })
  @IsAddress()
  address!: string;

  @ApiProperty({ enum: REASONS })
  @IsIn(REASONS)
  reason!: (typeof REASONS)[number];
}

export class ListedAddress extends SuppressedAddress {
  @ApiProperty({ example: '550 no such mailbox' })
  detail!: string;

  @ApiProperty({ description: 'Unix timestamp in milliseconds' })
  sinceMs!: number;
}

export class ListedAddresses {
  @ApiProperty()
  count!: number;

  @ApiProperty({ type: [ListedAddress], description: 'Newest first, at most 100' })
  newest!: ListedAddress[];
}

@ApiTags('recipients')
@Controller('suppressions')
export class SuppressionsController {
  constructor(private readonly suppressions: SuppressionList) {}

  @Get()
  @ApiOperation({ summary: 'Lists the suppressed addresses with their reasons' })
  @ApiOkResponse({ type: ListedAddresses })
  async list(): Promise<ListedAddresses> {
    const { count, newest } = await this.suppressions.newest(MAX_LISTED);
    const listed = newest.map(({ address, reason, detail, sinceMs }) => {
      const name = reason === SuppressionReason.BOUNCED ? 'BOUNCED' : 'UNSUBSCRIBED';
      return { address, reason: name, detail, sinceMs: Number(sinceMs) } as const;
    });
    return { count, newest: listed };
  }

  @Delete()
  @HttpCode(204)
  @ApiOperation({ summary: 'Removes one suppression reason from an address' })
  async remove(@Query() { address, reason }: SuppressedAddress): Promise<void> {
    await this.suppressions.remove(address, SuppressionReason[reason]).catch(throwUnavailable);
  }
}
