import type { INestApplication } from '@nestjs/common';
import { ClientsModule, Transport } from '@nestjs/microservices';
import { kafka } from 'trunkline/kafka';
import { redis } from 'trunkline/redis';
import { TrunklineClient, TrunklineServer } from 'trunkline/transport';

export function fromKafka(app: INestApplication, brokers: string[]) {
  const engine = kafka({ brokers });
  app.connectMicroservice({ strategy: new TrunklineServer({ service: 'prices', engine, from: 'latest' }) });
  ClientsModule.register([{ name: 'PRICES', customClass: TrunklineClient, options: { service: 'shop', engine } }]);
}

export function fromRabbitMq(app: INestApplication, brokers: string[]) {
  const options = { engine: kafka({ brokers }), replaces: Transport.RMQ, channelNames: { prefix: 'prices.' } } as const;
  app.connectMicroservice({ strategy: new TrunklineServer({ ...options, service: 'prices', noAck: false }) });
  ClientsModule.register([{ name: 'PRICES', customClass: TrunklineClient, options: { ...options, service: 'shop' } }]);
}

export function fromRedis(app: INestApplication, host: string, port: number) {
  const options = { engine: redis({ url: `redis://${host}:${port}` }), replaces: Transport.REDIS } as const;
  app.connectMicroservice({ strategy: new TrunklineServer({ ...options, service: 'prices', broadcast: true }) });
  ClientsModule.register([{ name: 'PRICES', customClass: TrunklineClient, options: { ...options, service: 'shop' } }]);
}
