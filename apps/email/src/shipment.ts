import { ApiProperty } from '@nestjs/swagger';
import { Length, Matches, MaxLength } from 'class-validator';
import { IsAddress } from './address.js';

/** The fields that every event of `shipments` has. */
export class Shipment {
  @ApiProperty({ example: 'order-1001' })
  @Matches(/^[A-Za-z0-9._-]{1,100}$/, {
    message: 'orderId must be 1 to 100 letters, digits, dots, dashes or underscores',
  })
  orderId!: string;

  @ApiProperty({ example: 'ada@example.com' })
  @IsAddress()
  @MaxLength(254)
  email!: string;
}

export class Dispatch extends Shipment {
  @ApiProperty({ example: 'TRK-20417' })
  @Length(1, 100)
  trackingCode!: string;
}

export class Delivery extends Shipment {
  @ApiProperty({ example: 'the front desk' })
  @Length(1, 200)
  leftAt!: string;
}
