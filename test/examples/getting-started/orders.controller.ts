import { Body, Controller, Get, Param, Post } from '@nestjs/common';
import { Bus } from 'trunkline';
import { GetPrice, type Order, OrderPlaced } from './contracts.js';

@Controller()
export class OrdersController {
  constructor(private readonly bus: Bus) {}

  @Post('orders')
  async place(@Body() order: Order) {
    await this.bus.publish(OrderPlaced, order, { key: order.id });
  }

  @Get('prices/:product')
  price(@Param('product') product: string) {
    return this.bus.request(GetPrice, product);
  }
}
