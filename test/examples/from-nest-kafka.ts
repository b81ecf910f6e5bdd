import { Controller, Module } from '@nestjs/common';
import { ClientsModule, MessagePattern, Payload } from '@nestjs/microservices';
import { kafka } from 'trunkline/kafka';
import { TrunklineClient, TrunklineServer } from 'trunkline/transport';

const engine = kafka({ brokers: ['localhost:9092'] });

@Controller() // unchanged
export class Prices {
  @MessagePattern('price.of')
  price(@Payload() { product }: { product: string }) {
    return { price: product.length };
  }
}

@Module({
  imports: [
    ClientsModule.register([{ name: 'PRICES', customClass: TrunklineClient, options: { service: 'shop', engine } }]),
  ],
  controllers: [Prices],
})
export class AppModule {}

// app.connectMicroservice({ strategy: prices }); await app.startAllMicroservices();
export const prices = new TrunklineServer({ service: 'prices', engine, from: 'latest' });
