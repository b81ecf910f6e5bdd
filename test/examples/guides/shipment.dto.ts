import { Type } from 'class-transformer';
import { IsDate, IsEmail, IsObject, IsString, ValidateNested } from 'class-validator';
import { dto, queue } from 'trunkline';

export class Address {
  @IsString()
  city!: string;
}

export class Shipment {
  @IsEmail()
  email!: string;

  @IsObject() // @ValidateNested alone accepts a missing address
  @ValidateNested()
  @Type(() => Address)
  address!: Address;

  @IsDate()
  @Type(() => Date) // JSON carries a date as a string
  shipBy!: Date;
}

export const Ship = queue('orders.ship', dto(Shipment));
