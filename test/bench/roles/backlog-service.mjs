// A Nest service with a subscriber for each of `topics`, whose handler takes `handlerMs`. It reports its start, and
// responds to each message of its parent with the number of events that it has handled.
import 'reflect-metadata';
import { setTimeout as sleep } from 'node:timers/promises';
import { Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { json, topic } from '@trunkline/bus';
import { Subscribe, TrunklineModule } from '@trunkline/nest';
import { createEngine } from '../lib/create-bus.mjs';
import { args, sendToParent } from '../lib/measure.mjs';

const { topics, handlerMs, ...address } = args();
let handled = 0;

class Subscribers {}
for (const name of topics) {
  const { prototype } = Subscribers;
  prototype[name] = async () => {
    await sleep(handlerMs);
    handled += 1;
  };
  Subscribe(topic(name, json()))(prototype, name, Object.getOwnPropertyDescriptor(prototype, name));
}

class App {}
const imports = [TrunklineModule.forRoot({ service: 'shop', engine: createEngine(address) })];
Module({ imports, providers: [Subscribers] })(App);
await NestFactory.createApplicationContext(App, { logger: false });

process.on('message', () => sendToParent(handled));
sendToParent('started');
