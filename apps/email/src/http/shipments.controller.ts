import { Body, Controller, HttpCode, Post } from '@nestjs/common';
import {
  ApiAcceptedResponse,
  ApiBadRequestResponse,
  ApiOperation,
  ApiServiceUnavailableResponse,
  ApiTags,
} from '@nestjs/swagger';
import { Bus } from 'trunkline';
import { Delivered, Dispatched } from '../contracts.js';
import { Delivery, Dispatch } from '../shipment.js';
import { throwUnavailable } from './unavailable.js';

@ApiTags('shipments')
@ApiAcceptedResponse({ description: 'The event is stored; the e-mail is sent asynchronously' })
@ApiBadRequestResponse({ description: 'Validation failed; the response lists the invalid fields' })
@ApiServiceUnavailableResponse({ description: 'The brokers did not respond; it is safe to retry' })
@Controller('shipments')
export class ShipmentsController {
  constructor(private readonly bus: Bus) {}

  @Post('dispatched')
  @HttpCode(202)
  @ApiOperation({ summary: 'Reports that an order is on its way' })
  async dispatched(@Body() event: Dispatch): Promise<void> {
    await this.bus.publish(Dispatched, event, { key: event.orderId }).catch(throwUnavailable);
  }

  @Post('delivered')
  @HttpCode(202)
  @ApiOperation({ summary: 'Reports that an order has arrived' })
  async delivered(@Body() event: Delivery): Promise<void> {
    await this.bus.publish(Delivered, event, { key: event.orderId }).catch(throwUnavailable);
  }
}
