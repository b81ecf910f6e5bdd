import { Module } from '@nestjs/common';
import { TrunklineModule } from 'trunkline';
import { embedded } from 'trunkline/embedded';
import { OrdersController } from './orders.controller.js';
import { OrdersService } from './orders.service.js';

@Module({
  imports: [TrunklineModule.forRoot({ service: 'shop', engine: embedded() })],
  controllers: [OrdersController],
  providers: [OrdersService],
})
export class AppModule {}
