import { BadRequestException, Body, Controller, Get, Module, Param, Post } from '@nestjs/common';
import { APP_FILTER } from '@nestjs/core';
import { Bus, TrunklineExceptionFilter } from 'trunkline';
import { GetUser, NewOrder, type Order, PlaceOrder } from './contracts.js';

@Controller('users')
export class UsersController {
  constructor(private readonly bus: Bus) {}

  @Get(':id')
  get(@Param('id') id: string) {
    return this.bus.request(GetUser, id); // 404 {"message":"no user bob","error":"Not Found","statusCode":404}
  }
}

@Controller('orders')
export class OrdersController {
  constructor(private readonly bus: Bus) {}

  @Post()
  place(@Body() body: unknown): Promise<Order> {
    const { data, error } = NewOrder.safeParse(body);
    if (error) throw new BadRequestException(error.issues);
    return this.bus.request(PlaceOrder, data);
  }
}

@Module({
  controllers: [UsersController],
  providers: [{ provide: APP_FILTER, useClass: TrunklineExceptionFilter }],
})
export class GatewayModule {}
