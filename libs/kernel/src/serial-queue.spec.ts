import { describe, expect, it } from '@jest/globals';
import { SerialQueue, SerialQueueFull } from './serial-queue.js';

describe('SerialQueue', () => {
  it('runs tasks one at a time, in submission order', async () => {
    const queue = new SerialQueue('test', 8);
    const seen: string[] = [];
    let release = (): void => {};
    const first = queue.run(async () => {
      await new Promise<void>((resolve) => (release = resolve));
      seen.push('first');
    });
    const second = queue.run(async () => void seen.push('second'));
    await Promise.resolve();
    expect(seen).toEqual([]);
    release();
    await Promise.all([first, second]);
    expect(seen).toEqual(['first', 'second']);
  });

  it('reports a failure only to the caller of that task and continues', async () => {
    const queue = new SerialQueue('test', 8);
    const failed = queue.run(async () => {
      throw new Error('boom');
    });
    const next = queue.run(async () => 'next');
    await expect(failed).rejects.toThrow('boom');
    await expect(next).resolves.toBe('next');
    expect(queue.waiting).toBe(0);
  });

  it('rejects a task when it is full', async () => {
    const queue = new SerialQueue('small', 1);
    const running = queue.run(async () => 1);
    await expect(queue.run(async () => 2)).rejects.toBeInstanceOf(SerialQueueFull);
    await running;
    await expect(queue.run(async () => 3)).resolves.toBe(3);
  });
});
