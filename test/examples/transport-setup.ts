import { Module } from '@nestjs/common';
import { ConfigModule, ConfigService } from '@nestjs/config';
import { NestFactory } from '@nestjs/core';
import { ClientsModule, Transport } from '@nestjs/microservices';
import { redis } from 'trunkline/redis';
import { TrunklineClient, TrunklineServer, TrunklineTransportModule } from 'trunkline/transport';

const connect = (config: ConfigService) =>
  ({ service: 'shop', engine: redis({ url: config.getOrThrow('REDIS_URL') }), replaces: Transport.REDIS }) as const;

const clients = ClientsModule.registerAsync([
  {
    name: 'PRICES',
    inject: [ConfigService],
    useFactory: (config: ConfigService) => ({ customClass: TrunklineClient, options: connect(config) }),
  },
]);

@Module({ imports: [ConfigModule.forRoot({ isGlobal: true }), TrunklineTransportModule, clients] })
class AppModule {}

const app = await NestFactory.create(AppModule);
app.connectMicroservice({ strategy: new TrunklineServer(connect(app.get(ConfigService))) });
app.enableShutdownHooks();
await app.startAllMicroservices();
await app.init(); // or app.listen(port)
