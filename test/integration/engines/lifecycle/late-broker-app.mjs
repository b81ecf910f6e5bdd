// A Nest application without an HTTP server, started before its broker. Only the bus keeps the process alive.
// Arguments: `kafka` or `redis`, and the port.
import 'reflect-metadata';
import { Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { kafka } from '@trunkline/engine-kafka';
import { redis } from '@trunkline/engine-redis';
import { TrunklineModule } from '@trunkline/nest';

const [name, port] = process.argv.slice(2);
const engine =
  name === 'kafka'
    ? kafka({ brokers: [`127.0.0.1:${port}`], connectTimeoutMs: 1_000 })
    : redis({ url: `redis://127.0.0.1:${port}` });

class AppModule {}
Module({ imports: [TrunklineModule.forRoot({ service: 'shop', engine, connectInBackground: true })] })(AppModule);

const app = await NestFactory.createApplicationContext(AppModule);
process.once('SIGTERM', () => void app.close().then(() => console.log('closed')));
console.log('ready');
