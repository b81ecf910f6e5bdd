import { describe, expect, it } from '@jest/globals';
import { ApiError, offset } from '@trunkline/kernel';
import { SimRandom } from '@trunkline/test-support';
import * as fc from 'fast-check';
import { ControllerFixture, SwappableRandom, staticConfig } from '../../test/fixture.js';
import { plain } from '../../test/plain.js';
import { operation, type Operation } from '../../test/operations.js';
import { Controller } from './controller.js';
import type { MetadataDelta } from '../image/delta.js';
import { emptyImage, stepImage, type LoadedImage } from '../image/image-loader.js';
import { decodeRecord, encodeRecord } from '../storage/record-codec.js';
import { CONFIG_RESOURCE_TYPES, type MetadataRecord } from '../records.js';
import { recordsOf } from '../storage/snapshot.js';

/** A low partition limit, so that some runs reach it. */
const statics = staticConfig({ 'max.partitions': '9' });
const operations = fc.array(operation, { minLength: 1, maxLength: 60, size: 'max' });

/** Applies the operations to a new controller, which may reject some of them. */
function simulate(applied: readonly { readonly run: Operation }[], seed = 1): ControllerFixture {
  const fixture = new ControllerFixture(seed, statics).withBrokers(1, 2);
  for (const { run } of applied) attempt(() => fixture.commit(run(fixture.controller, fixture.random)));
  return fixture;
}

function attempt<T>(run: () => T): T | string {
  try {
    return run();
  } catch (reason) {
    if (reason instanceof ApiError) return reason.message;
    throw reason;
  }
}

function imageOf(records: Iterable<MetadataRecord>): LoadedImage {
  return stepImage(emptyImage('cluster'), [...records], offset(0)).image;
}

describe('metadata', () => {
  it('is the same whether its records are replayed per decision, all at once or from a snapshot', async () => {
    await fc.assert(
      fc.property(operations, (applied) => {
        const { image, records } = simulate(applied);
        expect(plain(imageOf(records))).toEqual(plain(image));
        expect(plain(imageOf(recordsOf(image)))).toEqual(plain(image));
      }),
    );
  });

  it('survives encoding and decoding of its records', async () => {
    await fc.assert(
      fc.property(operations, (applied) => {
        const { records } = simulate(applied);
        expect(records.map((record) => decodeRecord(encodeRecord(record)))).toEqual(records);
      }),
    );
  });

  it('lets a controller restored from a snapshot decide like one that replayed every record', async () => {
    await fc.assert(
      fc.property(operations, fc.array(operation, { minLength: 1, maxLength: 20, size: 'max' }), (past, future) => {
        const original = simulate(past);
        const random = new SwappableRandom(new SimRandom(7));
        const restored = new Controller({ random: random, statics });
        for (const record of recordsOf(original.image)) restored.replay(record);
        restored.continueAt(original.controller.nextOffset);
        for (const [step, { run }] of future.entries()) {
          // Both controllers get the same seed. It changes with each step, so that topic ids stay unique.
          original.random.inner = new SimRandom(1000 + step);
          random.inner = new SimRandom(1000 + step);
          const decision = attempt(() => run(original.controller, original.random));
          expect(attempt(() => run(restored, random))).toEqual(decision);
          if (typeof decision === 'string') continue;
          original.commit(decision);
          for (const record of decision.records) restored.replay(record);
        }
      }),
    );
  });

  it('reports every change in its deltas, and nothing else', async () => {
    await fc.assert(
      fc.property(operations, (applied) => {
        const fixture = new ControllerFixture(1, statics).withBrokers(1, 2);
        const known = new Follower(imageOf(fixture.records));
        for (const { run } of applied) {
          const decision = attempt(() => run(fixture.controller, fixture.random));
          if (typeof decision === 'string') continue;
          const before = fixture.image;
          fixture.commit(decision);
          known.follow(stepImage(before, decision.records, offset(0)).delta, fixture.image);
          expect(known.view).toEqual(viewOf(fixture.image));
        }
      }),
    );
  });
});

type View = ReadonlyMap<string, unknown>;

/** Rebuilds an image from deltas alone, and fails on a delta that changes nothing. */
class Follower {
  readonly view: Map<string, unknown>;

  constructor(image: LoadedImage) {
    this.view = new Map(viewOf(image));
  }

  follow(delta: MetadataDelta, image: LoadedImage): void {
    for (const topic of delta.deletedTopics) {
      expect(this.view.delete(`topic ${topic.id}`)).toBe(true);
      this.view.delete(`config ${CONFIG_RESOURCE_TYPES.topic}:${topic.name}`);
    }
    for (const topic of delta.createdTopics) {
      expect(this.view.has(`topic ${topic.id}`)).toBe(false);
      this.view.set(`topic ${topic.id}`, topic);
    }
    for (const { before, after, partitions } of delta.changedTopics) {
      expect(this.view.get(`topic ${before.id}`)).toEqual(before);
      expect(partitions.length).toBeGreaterThan(0);
      const merged = [...before.partitions];
      for (const index of partitions) merged[index] = after.partitions[index]!;
      this.view.set(`topic ${after.id}`, { ...before, partitions: merged });
    }
    for (const { type, name } of delta.changedConfigs) {
      const set = image.configs.of(type, name);
      expect(this.view.get(`config ${type}:${name}`)).not.toEqual(set);
      if (set.size === 0) this.view.delete(`config ${type}:${name}`);
      else this.view.set(`config ${type}:${name}`, set);
    }
    for (const id of delta.changedBrokers) this.view.set(`broker ${id}`, image.brokers.get(id));
  }
}

function viewOf(image: LoadedImage): View {
  return new Map<string, unknown>([
    ...Array.from(image.topics, (topic) => [`topic ${topic.id}`, topic] as const),
    ...Array.from(image.configs, ([{ type, name }, set]) => [`config ${type}:${name}`, set] as const),
    ...Array.from(image.brokers, ([id, broker]) => [`broker ${id}`, broker] as const),
  ]);
}
