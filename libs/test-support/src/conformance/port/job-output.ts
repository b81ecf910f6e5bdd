import { expect, it } from '@jest/globals';
import { JOB_LIMITS } from '@trunkline/bus/engine';
import { type Kit, bytesOf, textOf } from '../kit.js';
import { ERROR, TestQueue, leaseOf } from './test-queue.js';

const ID = 'a{b}:c é';

/** Checkpoints and output, which the lease fences. */
export function describeJobOutput(kit: Kit): void {
  describeCheckpoints(kit);
  describeOutput(kit);
}

function describeCheckpoints(kit: Kit): void {
  it("passes a checkpoint to the job's later leases, and rejects one from an earlier lease", async () => {
    const queue = await TestQueue.open(kit);
    const worker = await queue.join();
    await queue.send('job', { id: ID });
    const first = await worker.claimOne();
    expect(first.checkpoint).toBeUndefined();
    expect(await worker.port.checkpoint(leaseOf(first), '"😀"')).toBe(true);
    await worker.settle(first, { kind: 'expire' });
    const second = await worker.claimOne();
    expect(await worker.port.checkpoint(leaseOf(first), '"stale"')).toBe(false);
    await worker.settle(second, { kind: 'fail', error: ERROR });
    await queue.port.change(ID, 'retry');
    const third = await worker.claimOne();
    expect([second.checkpoint, third.checkpoint]).toEqual(['"😀"', '"😀"']);
    await queue.send('replacement', { id: ID, ifExists: 'replace' });
    expect(await worker.port.checkpoint(leaseOf(third), '"revoked"')).toBe(false);
    await worker.settle(third, { kind: 'complete' });
    expect((await worker.claimOne()).checkpoint).toBeUndefined();
  });

  it('keeps the checkpoint of an untracked job, but no output', async () => {
    const queue = await TestQueue.open(kit);
    const worker = await queue.join();
    await queue.send('job');
    const first = await worker.claimOne();
    await worker.port.checkpoint(leaseOf(first), '7');
    expect(await worker.port.emit(leaseOf(first), 0, [bytesOf('row')])).toBe('untracked');
    await worker.settle(first, { kind: 'release', hasStarted: true });
    expect((await worker.claimOne()).checkpoint).toBe('7');
  });
}

function describeOutput(kit: Kit): void {
  it('stores each item of output once, with its attempt, for as long as its job', async () => {
    const queue = await TestQueue.open(kit);
    const worker = await queue.join();
    await queue.send('job', { id: ID });
    const first = await worker.claimOne();
    for (let repeat = 0; repeat < 2; repeat++) await worker.port.emit(leaseOf(first), 0, [bytesOf('a'), bytesOf('')]);
    await worker.settle(first, { kind: 'expire' });
    const second = await worker.claimOne();
    expect(await worker.port.emit(leaseOf(first), 2, [bytesOf('stale')])).toBe('lost');
    expect(await worker.port.emit(leaseOf(second), 0, [bytesOf('é')])).toBe('stored');
    await worker.settle(second, { kind: 'complete', result: bytesOf('result') });
    const { job, outputs, outputCount } = (await queue.watch(ID))!;
    expect(outputs.map(({ attempt, value }) => `${attempt} ${textOf(value)}`)).toEqual(['1 a', '1 ', '2 é']);
    expect([job.state, textOf(job.result!), outputCount]).toEqual(['completed', 'result', 3]);
    await queue.send('again', { id: ID });
    expect(await queue.watch(ID, { offset: job.offset, outputs: 3 })).toMatchObject({ outputs: [], outputCount: 0 });
  });

  it('reports long output in pages, by count and by size', async () => {
    const queue = await TestQueue.open(kit);
    const worker = await queue.join();
    await queue.send('job', { id: ID });
    const lease = leaseOf(await worker.claimOne());
    const { pageSizeMax, outputItemBytesMax } = JOB_LIMITS;
    await worker.port.emit(
      lease,
      0,
      Array.from({ length: pageSizeMax }, () => bytesOf('row')),
    );
    for (let at = 0; at < 5; at++) {
      await worker.port.emit(lease, pageSizeMax + at, [new Uint8Array(outputItemBytesMax).fill(at)]);
    }
    const tooLarge = [bytesOf('row'), new Uint8Array(outputItemBytesMax + 1)];
    expect(await worker.port.emit(lease, pageSizeMax + 5, tooLarge)).toBe('full');
    const first = (await queue.watch(ID))!;
    expect([first.outputs.length, first.outputCount]).toEqual([pageSizeMax, pageSizeMax + 5]);
    const second = (await queue.watch(ID, { offset: first.job.offset, outputs: pageSizeMax }))!;
    expect(second.outputs.map(({ value }) => value.at(-1))).toEqual([0, 1, 2, 3]);
  });
}
