// What the pages of the engines and of claims show beside whole programs.
import { Injectable } from '@nestjs/common';
import { claimCheck, folder, s3 } from 'trunkline/claims';
import { EmbeddedBroker } from 'trunkline/embedded';
import { MemoryStore, memory } from 'trunkline/memory';
import { redis, redisDedupeStore } from 'trunkline/redis';
import { Bus, type Engine, TrunklineModule, Work, json, queue } from 'trunkline';
import { nodeClock as clock, nodeRandom as random } from 'trunkline/bus';

export async function onOneBroker() {
  const broker = await EmbeddedBroker.start({ memory: true });
  const first = broker.engine();
  const second = broker.engine(); // closing an engine leaves the broker running
  await broker.close();
  return [first, second];
}

export function inMemory() {
  const bus = new Bus({ service: 'billing', engine: memory(), clock, random });

  const store = new MemoryStore({ partitions: 8 }); // two services of one test share their messages
  const billing = new Bus({ service: 'billing', engine: memory({ store }), clock, random });
  const shipping = new Bus({ service: 'shipping', engine: memory({ store }), clock, random });
  return [bus, billing, shipping];
}

export function onRedis(password: string) {
  TrunklineModule.forRoot({ service: 'billing', engine: redis({ url: 'redis://localhost:6379' }) });
  redis({ nodes: ['redis-1:6379', 'redis-2:6379'], password }); // a Redis Cluster; it finds the others
  redis({ sentinel: { name: 'mymaster', nodes: ['sentinel-1:26379', 'sentinel-2:26379'] }, password });
}

const SendEmail = queue('email.send', json<{ to: string }>());
const handled = redisDedupeStore({ url: 'redis://localhost:6379' }); // connects when it is first asked

@Injectable()
export class Mails {
  @Work(SendEmail, { idempotent: { ttlMs: 86_400_000, store: handled } }) // once for each id, over all processes
  send(_job: { to: string }) {}
}

export function withClaims(engine: Engine, credentials: { accessKeyId: string; secretAccessKey: string }) {
  const claims = claimCheck({
    store: s3({ endpoint: 'https://s3.example.com', region: 'eu-central-1', bucket: 'payloads', credentials }),
    // or: store: folder('/mnt/payloads')
    overBytes: 262_144,
    keepMs: 30 * 86_400_000,
  });

  TrunklineModule.forRoot({ service: 'scans', engine, claims }); // or new Bus({ …, claims })
  return folder('/mnt/payloads');
}
