// Code that was written against the deprecated `Engine` still compiles.
import { type Bus, type Engine, TrunklineModule } from 'trunkline';
import { embedded } from 'trunkline/embedded';
import type { GlobalRate, RatePlace } from 'trunkline/engine';
import { kafka } from 'trunkline/kafka';
import { MemoryEngine, memory } from 'trunkline/memory';
import { redis } from 'trunkline/redis';
import type { TestBus } from 'trunkline/testing';

function wrap(inner: Engine): Engine {
  return {
    name: inner.name,
    features: { ...inner.features, dedupes: false },
    messageBytesMax: inner.messageBytesMax,
    start: () => inner.start(),
    ensure: (channels) => inner.ensure(channels),
    publish: (messages) => inner.publish(messages),
    subscribe: (options, deliver) =>
      inner.subscribe({ ...options, countsDeaths: true }, (delivery) => deliver({ ...delivery, deaths: 0 })),
    members: (channel, group) => inner.members(channel, group),
    lag: (channel, group) => inner.lag(channel, group),
    close: () => inner.close(),
  };
}

export const modules = [memory(), embedded(), kafka({ brokers: ['kafka:9092'] }), redis({ url: 'redis://redis' })].map(
  (engine) => TrunklineModule.forRoot({ service: 'shop', engine: wrap(engine) }),
);

export class Throttled extends MemoryEngine {
  override readonly messageBytesMax = 1_024;

  override async takePlace(rate: GlobalRate): Promise<RatePlace> {
    return { ...(await super.takePlace(rate)), isTaken: false };
  }
}

export const enginesOf = (bus: Bus, test: TestBus): Engine[] => [bus.connection.engine, test.engine];
