import { afterEach, expect, it } from '@jest/globals';
import { ApiError, utf8 } from '@trunkline/kernel';
import { startTestCluster, type TestCluster, until } from '@trunkline/test-support';
import type { SendRequest } from '../../../libs/broker/test/requests.js';
import { jobsOf, TestQueue, YEAR_MS } from '../../../libs/broker/test/test-queue.js';

/** Their ids make a snapshot take several entries. */
const FINISHED = 600;
let cluster: TestCluster;
afterEach(() => cluster.stop());

async function fill(queue: TestQueue): Promise<void> {
  await queue.add([{ id: 'later', value: 'next year', dueAtMs: Date.now() + YEAR_MS }]);
  await queue.add(['running', 'done'].map((id) => ({ id, value: id })));
  const [, done] = await queue.claim();
  await queue.settle({ token: done!.token, kind: 'complete', result: utf8('r'.repeat(1_000)) });
  await queue.add(jobsOf(FINISHED, (index) => ({ id: `${index}`.padEnd(1_000), value: '' })));
  await queue.drain();
}

/** Lets `steps` appends and deletions of the partition reach the disk, and fails the log at the next one. */
function stopAfter({ partition }: TestQueue, steps: number): { readonly stopped: () => Promise<unknown> | undefined } {
  const { log } = partition;
  let left = steps;
  let stopped: Promise<unknown> | undefined;
  const counted =
    <Arguments extends unknown[], Result>(step: (...all: Arguments) => Result) =>
    (...all: Arguments): Result => {
      if (left-- > 0) return step(...all);
      stopped ??= log.flush();
      throw new ApiError('KAFKA_STORAGE_ERROR', 'the test stops here');
    };
  log.appendAsLeader = counted(log.appendAsLeader.bind(log));
  log.advanceStartOffset = counted(log.advanceStartOffset.bind(log));
  return { stopped: () => stopped };
}

it.each([1, 3])(
  'a crash at each step of copying forward and of a snapshot loses nothing (%d nodes)',
  async (nodes) => {
    cluster = await startTestCluster({ nodes, config: { 'broker.session.timeout.ms': '2000' } });
    const victim = nodes === 1 ? 1 : 2;
    let steps = 0;
    for (let isComplete = false; !isComplete; steps++) {
      const name = `q${steps}`;
      const leader = (): number =>
        cluster.node(1).broker.components.metadata.image.topics.byName(name)?.partitions[0]?.leader ?? 1;
      const send: SendRequest = (...request) => cluster.send(leader(), ...request);
      const queue = new TestQueue(() => ({ broker: cluster.node(leader()).broker, send }), name);
      const serves = () => until('the queue serves', () => queue.counts().then(Boolean, () => false));
      await queue.create({}, nodes === 1 ? [1] : [2, 3, 1]);
      await serves();
      await fill(queue);
      const { stopped } = stopAfter(queue, steps);
      await queue.applyRetention(Date.now() + YEAR_MS / 2);
      isComplete = stopped() === undefined;
      await stopped();
      await cluster.crash(victim);
      await cluster.restart(victim);
      await serves();
      for (const when of ['after the crash', 'after the next check']) {
        const [later, running, done] = await Promise.all(['later', 'running', 'done'].map((id) => queue.lookup(id)));
        const found = { counts: await queue.counts(), values: [later?.value, running?.value, done?.result?.length] };
        const expected = {
          counts: { delayed: 1, running: 1, completed: FINISHED + 1 },
          values: ['next year', 'running', 1_000],
        };
        expect({ steps, when, ...found }).toEqual({ steps, when, ...expected });
        await queue.applyRetention(Date.now() + YEAR_MS / 2);
      }
      expect(queue.partition.log.startOffset).toBeGreaterThan(0);
    }
    // Three copies, their relocation, three snapshot entries, the snapshot's end, the deletion, and a run without a stop.
    expect(steps).toBe(10);
  },
  180_000,
);
