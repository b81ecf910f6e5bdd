// The examples of docs/engines.md, of docs/engines/ and of the engines' READMEs.
import { Injectable } from '@nestjs/common';
import { embedded } from 'trunkline/embedded';
import { EmbeddedBroker } from 'trunkline/embedded';
import { kafka } from 'trunkline/kafka';
import { memory } from 'trunkline/memory';
import { MemoryStore } from 'trunkline/memory';
import { redis } from 'trunkline/redis';
import { redisDedupeStore } from 'trunkline/redis';
import { TrunklineModule, Work, combined, json, queue } from 'trunkline';

export function inNest() {
  TrunklineModule.forRoot({ service: 'billing', engine: kafka({ brokers: ['localhost:9092'] }) });
  TrunklineModule.forRoot({ service: 'billing', engine: redis({ url: 'redis://localhost:6379' }) });
  TrunklineModule.forRoot({ service: 'billing', engine: memory() });
  TrunklineModule.forRoot({ service: 'billing', engine: embedded({ dataDir: './.trunkline' }) });
}

export function onKafkaAndRedis(brokers: string[], url: string) {
  TrunklineModule.forRoot({ service: 'shop', engine: combined({ topics: kafka({ brokers }), rest: redis({ url }) }) });
}

export function withListener() {
  const engine = embedded({ dataDir: './.trunkline', listeners: 'PLAINTEXT://127.0.0.1:9092' });
  return engine;
}

export async function onOneBroker() {
  const broker = await EmbeddedBroker.start({ memory: true });
  const first = broker.engine();
  const second = broker.engine(); // closing an engine leaves the broker running
  await broker.close();
  return [first, second];
}

export async function onCluster() {
  const engine = embedded({ nodes: 3, memory: true });
  await engine.start();

  const leader = engine.cluster.leaderOf('orders.placed') ?? 1;
  await engine.cluster.crash(leader);
  await engine.cluster.restart(leader);
  await engine.cluster.waitUntilHealthy();
}

export function inMemory() {
  const store = new MemoryStore({ partitions: 8 }); // engines that share a store see each other's messages
  const billing = memory({ store });
  const shipping = memory({ store });
  return [billing, shipping];
}

export function onRedis(password: string) {
  redis({ url: 'redis://localhost:6379' });
  redis({ nodes: ['redis-1:6379', 'redis-2:6379'], password }); // a Redis Cluster
  redis({ sentinel: { name: 'mymaster', nodes: ['sentinel-1:26379', 'sentinel-2:26379'] }, password });
}

const SendEmail = queue('email.send', json<{ to: string }>());
const handled = redisDedupeStore({ url: 'redis://localhost:6379' }); // connects on first use

@Injectable()
export class Mails {
  @Work(SendEmail, { idempotent: { ttlMs: 86_400_000, store: handled } })
  send(_job: { to: string }) {}
}
