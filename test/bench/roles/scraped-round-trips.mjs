// Like `round-trips.mjs`, on the bus of a Nest module whose metrics are scraped at the start of every round.
import 'reflect-metadata';
import { NestFactory } from '@nestjs/core';
import { Bus, TrunklineModule } from '@trunkline/nest';
import { Registry } from 'prom-client';
import { createEngine } from '../lib/create-bus.mjs';
import { serveRounds } from '../lib/round-trip-role.mjs';

const registry = new Registry();

async function createBus(address) {
  const module = TrunklineModule.forRoot({ service: 'bench', engine: createEngine(address), metrics: registry });
  return (await NestFactory.createApplicationContext(module, { logger: ['error'] })).get(Bus);
}

await serveRounds(createBus, async () => {
  if (!(await registry.metrics()).includes('trunkline_handler_up{')) throw new Error('the scrape lacks the handler');
});
