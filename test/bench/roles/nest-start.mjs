// Starts a Nest service with one handler: Nest's TCP microservice, or Trunkline on a running broker (`port`) or on an
// embedded one. Reports 'up' when it is ready.
import 'reflect-metadata';
import { Controller, Injectable, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { args, sendToParent } from '../lib/measure.mjs';

const { workload, port } = args();
class Echo {
  echo(value) {
    return value;
  }
}
const handled = (decorator) =>
  decorator(Echo.prototype, 'echo', Object.getOwnPropertyDescriptor(Echo.prototype, 'echo'));
class App {}

if (workload === 'tcp') {
  const { MessagePattern, Transport } = await import('@nestjs/microservices');
  Controller()(Echo);
  handled(MessagePattern('echo'));
  Module({ controllers: [Echo] })(App);
  const options = { transport: Transport.TCP, options: { host: '127.0.0.1', port: 0 }, logger: ['error'] };
  const app = await NestFactory.createMicroservice(App, options);
  await app.listen();
} else {
  const { Respond, TrunklineModule, call, json } = await import('trunkline');
  const engine =
    workload === 'embedded'
      ? (await import('trunkline/embedded')).embedded({ memory: true })
      : (await import('trunkline/kafka')).kafka({ brokers: [`127.0.0.1:${port}`] });
  Injectable()(Echo);
  handled(Respond(call('echo', { request: json(), reply: json() })));
  Module({ imports: [TrunklineModule.forRoot({ service: 'echo', engine })], providers: [Echo] })(App);
  const app = await NestFactory.createApplicationContext(App, { logger: ['error'] });
  await app.init();
}
sendToParent('up');
