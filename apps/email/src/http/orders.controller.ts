import { randomUUID } from 'node:crypto';
import { Body, Controller, HttpCode, Post } from '@nestjs/common';
import {
  ApiAcceptedResponse,
  ApiBadRequestResponse,
  ApiOperation,
  ApiProperty,
  ApiServiceUnavailableResponse,
  ApiTags,
} from '@nestjs/swagger';
import { Bus } from 'trunkline';
import { OrderPlaced } from '../contracts.js';
import { OrderPlacedEvent, PlaceOrder } from '../order.js';
import { throwUnavailable } from './unavailable.js';

/** The response to `POST /orders`. */
export class OrderAccepted {
  @ApiProperty({ example: 'order-1001' })
  id!: string;
}

@ApiTags('orders')
@Controller('orders')
export class OrdersController {
  constructor(private readonly bus: Bus) {}

  @Post()
  @HttpCode(202)
  @ApiOperation({ summary: 'Places an order; its confirmation is sent by e-mail' })
  @ApiAcceptedResponse({
    type: OrderAccepted,
    description: 'The order event is stored; the e-mail is sent asynchronously',
  })
  @ApiBadRequestResponse({ description: 'Validation failed; the response lists the invalid fields' })
  @ApiServiceUnavailableResponse({
    description: 'The brokers did not respond; it is safe to retry with the same id',
  })
  async place(@Body() order: PlaceOrder): Promise<OrderAccepted> {
    const id = order.id ?? randomUUID();
    const placed = Object.assign(new OrderPlacedEvent(), order, { id, placedAtMs: Date.now() });
    await this.bus.publish(OrderPlaced, placed, { key: order.email.toLowerCase() }).catch(throwUnavailable);
    return { id };
  }
}
