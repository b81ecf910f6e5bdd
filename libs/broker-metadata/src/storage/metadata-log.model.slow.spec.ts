import { describe, expect, it } from '@jest/globals';
import { ApiError, nodeId, type Decision } from '@trunkline/kernel';
import { SimRandom } from '@trunkline/test-support';
import { newTopic } from '../../test/fixture.js';
import { LogFixture, register, topicNames } from '../../test/log-fixture.js';
import type { MetadataManager } from '../metadata-manager.js';
import type { MetadataRecord } from '../records.js';
import type { Outcome } from '../controller/topics/topic-control.js';

/** The acknowledged state: the topics, and a lower bound of the allocated producer ids. */
interface Acknowledged {
  readonly topics: Set<string>;
  /** Operations without a response, which may or may not have taken effect. */
  readonly open: Map<string, 'present' | 'deleted'>;
  producerIds: bigint;
}

const NAMES = ['a', 'b', 'c', 'd', 'e'];
const ROUNDS = 8;

/** Creates and deletes topics concurrently until it is done or the power fails. */
async function runWorkload(manager: MetadataManager, random: SimRandom, acknowledged: Acknowledged): Promise<void> {
  await register(manager, random);
  const epoch = manager.image.brokers.values().next().value?.epoch ?? 0n;
  for (let changeSet = 0; changeSet < ROUNDS; changeSet++) {
    const names = NAMES.filter(() => random.chance(40));
    await Promise.all(names.map((name) => toggleTopic(manager, name, random, acknowledged)));
    const { first, size } = await manager.submit((controller) => controller.allocateProducerIds(nodeId(1), epoch));
    expect(first).toBeGreaterThanOrEqual(acknowledged.producerIds);
    acknowledged.producerIds = first + size;
  }
}

async function toggleTopic(
  manager: MetadataManager,
  name: string,
  random: SimRandom,
  acknowledged: Acknowledged,
): Promise<void> {
  const isCreation = !acknowledged.topics.has(name);
  acknowledged.open.set(name, isCreation ? 'present' : 'deleted');
  const partitionCount = 1 + random.below(30);
  const [outcome] = await manager.submit((controller): Decision<MetadataRecord, readonly Outcome[]> =>
    isCreation ? controller.createTopics([newTopic(name, { partitionCount })]) : controller.deleteTopics([{ name }]),
  );
  expect(outcome?.error).toBeUndefined();
  acknowledged.open.delete(name);
  if (isCreation) acknowledged.topics.add(name);
  else acknowledged.topics.delete(name);
}

/** Checks after a crash that every acknowledged change is present. Unacknowledged ones may be too. */
function check(manager: MetadataManager, acknowledged: Acknowledged): void {
  const now = new Set(topicNames(manager));
  for (const name of NAMES) {
    const open = acknowledged.open.get(name);
    if (open === undefined) expect([name, now.has(name)]).toEqual([name, acknowledged.topics.has(name)]);
    else if (now.has(name)) acknowledged.topics.add(name);
    else acknowledged.topics.delete(name);
  }
  acknowledged.open.clear();
  expect(manager.image.nextProducerId).toBeGreaterThanOrEqual(acknowledged.producerIds);
  for (const { partitions } of manager.image.topics) {
    partitions.forEach(({ index }, position) => expect(index).toBe(position));
    expect(partitions.length).toBeGreaterThan(0);
  }
}

/**
 * Runs three times with a power loss each: before disk operation `failsAt` in the first run, and at random in the
 * others.
 */
async function survive(seed: number, failsAt: number): Promise<boolean> {
  const fixture = new LogFixture({ seed, jitter: 3 }, 1500);
  const random = new SimRandom(seed * 31 + failsAt);
  const acknowledged: Acknowledged = { topics: new Set(), open: new Map(), producerIds: 0n };
  let reached = false;
  for (let run = 0; run < 3; run++) {
    fixture.disk.powerFailsAt = fixture.disk.acts + (run === 0 ? failsAt : random.below(60));
    try {
      const manager = await fixture.open();
      check(manager, acknowledged);
      await runWorkload(manager, random, acknowledged);
      await manager.close();
    } catch (reason) {
      if (!(reason instanceof ApiError) && !String(reason).includes('EIO')) throw reason;
      if (run === 0) reached = true;
      if (reason instanceof ApiError && reason.detail.includes('damaged')) throw reason;
    }
    if (random.chance(80)) fixture.disk.crash();
    else fixture.disk.kill();
  }
  fixture.disk.powerFailsAt = Number.POSITIVE_INFINITY;
  check(await fixture.open(), acknowledged);
  return reached;
}

describe('metadata on a disk that loses power', () => {
  it.each([1, 2])('loses no acknowledged change, wherever the power fails (seed %i)', async (seed) => {
    let failsAt = 0;
    while (await survive(seed, failsAt)) failsAt += 1;
    expect(failsAt).toBeGreaterThan(25);
  });
});
