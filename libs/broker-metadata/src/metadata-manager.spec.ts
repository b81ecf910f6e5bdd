import { describe, expect, it } from '@jest/globals';
import { ApiError, offset, type Offset } from '@trunkline/kernel';
import { SimRandom } from '@trunkline/test-support';
import { newTopic, registration, staticConfig } from '../test/fixture.js';
import { LogFixture, create, register, topicNames } from '../test/log-fixture.js';
import type { MetadataLog, MetadataSink } from './storage/metadata-log.js';
import { MetadataManager } from './metadata-manager.js';
import type { MetadataRecord } from './records.js';

/** An in-memory log that can lose leadership and be stalled. */
class MemoryLog implements MetadataLog {
  readonly isReplicated = false;
  readonly bytesSinceSnapshot = 0;
  readonly batches: (readonly MetadataRecord[])[] = [];
  rejectNext: ApiError | undefined;
  hold: Promise<void> = Promise.resolve();
  #sink: MetadataSink | undefined;
  #end = 0;

  async open(sink: MetadataSink): Promise<void> {
    this.#sink = sink;
  }

  async append(records: readonly MetadataRecord[]): Promise<void> {
    await this.hold;
    const error = this.rejectNext;
    this.rejectNext = undefined;
    if (error !== undefined) throw error;
    await this.commit(records);
  }

  /** Commits records as if another node had appended them. */
  async commit(records: readonly MetadataRecord[]): Promise<void> {
    this.batches.push(records);
    this.#end += records.length;
    const endOffset: Offset = offset(this.#end);
    await this.#sink?.committed(records, endOffset);
  }

  async writeSnapshot(): Promise<void> {}
  async close(): Promise<void> {}
}

async function opened(waitingMax?: number): Promise<{ readonly log: MemoryLog; readonly manager: MetadataManager }> {
  const log = new MemoryLog();
  const random = new SimRandom(1);
  const limits = waitingMax === undefined ? {} : { waitingMax };
  const manager = await MetadataManager.open({ log, clusterId: 'c', random, statics: staticConfig(), ...limits });
  await register(manager, random);
  return { log, manager };
}

/** A promise and the function that resolves it. */
function gate(): { readonly passed: Promise<void>; readonly open: () => void } {
  let open = (): void => {};
  const passed = new Promise<void>((resolve) => {
    open = resolve;
  });
  return { passed, open };
}

describe('MetadataManager', () => {
  it('resolves a change after every listener has applied it, in subscription order', async () => {
    const { manager } = await opened();
    const events: string[] = [];
    const { passed, open } = gate();
    await manager.subscribe(async ({ createdTopics }, image) => {
      if (createdTopics.length > 0) await passed;
      events.push(`first ${topicNames({ image }).join()}`);
    });
    await manager.subscribe((_delta, image) => void events.push(`second ${topicNames({ image }).join()}`));
    const created = create(manager, 't').then(() => events.push('resolved'));
    expect(topicNames(manager)).toEqual([]);
    open();
    await created;
    expect(events).toEqual(['first ', 'second ', 'first t', 'second t', 'resolved']);
    expect(topicNames(manager)).toEqual(['t']);
  });

  it('gives a late listener the entire image', async () => {
    const { manager } = await opened();
    await create(manager, 't');
    const events: string[] = [];
    await manager.subscribe(({ createdTopics, changedBrokers }) => {
      events.push(...createdTopics.map(({ name }) => name), ...changedBrokers.map(String));
    });
    expect(events).toEqual(['t', '1']);
  });

  it('writes queued decisions in one batch, each based on the earlier ones', async () => {
    const { manager, log } = await opened();
    const before = log.batches.length;
    const { passed, open } = gate();
    log.hold = passed;
    const first = create(manager, 'a');
    const others = [create(manager, 'b'), create(manager, 'c'), create(manager, 'b')];
    open();
    await first;
    const outcomes = await Promise.allSettled(others);
    expect(outcomes.map(({ status }) => status)).toEqual(['fulfilled', 'fulfilled', 'rejected']);
    expect(log.batches.length - before).toBe(1);
    expect(topicNames(manager)).toEqual(['a', 'b', 'c']);
  });

  it('rejects only the decision that throws', async () => {
    const { manager } = await opened();
    const bad = manager.submit(() => {
      throw new ApiError('INVALID_REQUEST', 'no');
    });
    const good = create(manager, 't');
    await expect(bad).rejects.toThrow('INVALID_REQUEST: no');
    await good;
  });

  it('rejects a change when too many are pending', async () => {
    const { manager } = await opened(2);
    const taken = [create(manager, 'a'), create(manager, 'b')];
    await expect(create(manager, 'c')).rejects.toThrow(
      'THROTTLING_QUOTA_EXCEEDED: 2 metadata changes are already pending',
    );
    await Promise.all(taken);
    await create(manager, 'c');
  });

  it('rolls back to the committed state when another node leads, and follows that node', async () => {
    const { manager, log } = await opened();
    log.rejectNext = new ApiError('NOT_CONTROLLER', 'node 2 leads');
    await expect(create(manager, 'a')).rejects.toThrow('NOT_CONTROLLER');
    expect(topicNames(manager)).toEqual([]);
    await log.commit([
      {
        kind: 'register-broker',
        ...registration(2, new SimRandom(5)),
        brokerEpoch: 9n,
        fenced: false,
        inControlledShutdown: false,
      },
    ]);
    await create(manager, 'a', 2);
    const placed = manager.image.topics.byName('a')?.partitions.map(({ leader }) => leader) ?? [];
    expect(placed.toSorted((left, right) => left - right)).toEqual([1, 2]);
  });

  it('rejects all changes after a listener fails, and reports the failure once', async () => {
    const { manager } = await opened();
    const failed: string[] = [];
    manager.onFailed = ({ message }) => void failed.push(message);
    await manager.subscribe(({ createdTopics }) => {
      if (createdTopics.length > 0) throw new Error('a listener broke');
    });
    await expect(create(manager, 'a')).rejects.toThrow('a listener broke');
    await expect(create(manager, 'b')).rejects.toThrow('a listener broke');
    expect(failed).toEqual(['a listener broke']);
  });

  it('completes pending changes when it closes, and rejects new ones', async () => {
    const { manager, log } = await opened();
    const { passed, open } = gate();
    log.hold = passed;
    const waiting = [create(manager, 'a'), create(manager, 'b')];
    const closed = manager.close();
    await expect(create(manager, 'c')).rejects.toThrow('NOT_CONTROLLER: The broker is shutting down');
    open();
    await Promise.all([...waiting, closed]);
    expect(topicNames(manager)).toEqual(['a', 'b']);
  });

  it('waits for a snapshot in progress when it closes', async () => {
    const fixture = new LogFixture({ seed: 1, jitter: 4 }, 100);
    const manager = await fixture.open();
    await register(manager, fixture.random);
    await create(manager, 'a');
    await manager.close();
    expect(topicNames(await fixture.open())).toEqual(['a']);
  });

  it('creates a thousand topics of ten partitions, and one of a thousand', async () => {
    const { manager } = await opened();
    const names = Array.from({ length: 1000 }, (_, index) => `topic-${index}`);
    await Promise.all(names.map((name) => create(manager, name, 10)));
    await create(manager, 'wide', 1000);
    for (let each = 0; each < 200; each++) await create(manager, `late-${each}`);
    expect(manager.image.topics.size).toBe(1201);
    await manager.submit((controller) => controller.createTopics([newTopic('wide')], { validateOnly: true }));
  });
});
