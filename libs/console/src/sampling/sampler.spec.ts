import { setImmediate } from 'node:timers/promises';
import { expect, it } from '@jest/globals';
import { ManualClock } from '@trunkline/test-support';
import { Probe } from './probe.js';
import type { Sample } from './sample.js';
import { Sampler } from './sampler.js';

/** A sampler with one check. */
function samplerOf(check: () => Promise<string>) {
  const clock = new ManualClock();
  const probe = new Probe<string>(clock);
  const sampler = new Sampler(clock, {
    refresh: () => ({ listed: Promise.resolve(), done: probe.refresh(check) }),
    sample: () => {
      const { value, error } = probe.reading;
      return { unchecked: value === undefined ? [{ area: 'Queues', reason: error }] : [] } as unknown as Sample;
    },
  });
  const advance = async (ms: number) => {
    for (let left = ms; left >= 0; left -= 50) {
      await setImmediate();
      if (left > 0) clock.advance(50);
    }
  };
  const watch = () => {
    const left = new AbortController();
    const samples: Sample[] = [];
    const ended = (async () => {
      for await (const sample of sampler.watch(left.signal)) samples.push(sample);
    })();
    return { samples, leave: () => (left.abort(), ended) };
  };
  return { sampler, advance, watch };
}

it('serves all viewers from the same checks, and runs them only while there is a viewer', async () => {
  let runs = 0;
  const { advance, watch } = samplerOf(async () => String(++runs));
  await advance(4_000);
  expect(runs).toBe(0);
  const [first, second] = [watch(), watch()];
  await advance(5_000);
  expect(runs).toBe(3);
  expect(first.samples).toHaveLength(3);
  expect(second.samples.at(-1)).toBe(first.samples.at(-1));
  await first.leave();
  await advance(2_000);
  expect(runs).toBe(4);
  await second.leave();
  await advance(10_000);
  expect(runs).toBe(4);

  const later = watch();
  await advance(0);
  expect(later.samples).toHaveLength(1);
  expect(second.samples).not.toContain(later.samples[0]);
  await later.leave();
});

it('reports a check that hangs first as running and then as failed, and does not start it again', async () => {
  let runs = 0;
  const { sampler, advance, watch } = samplerOf(() => new Promise(() => runs++));
  const viewer = watch();
  const complete = sampler.current(new AbortController().signal);
  await advance(100);
  expect(viewer.samples).toEqual([{ unchecked: [{ area: 'Queues' }] }]);
  await advance(8_000);
  expect(await complete).toEqual({ unchecked: [{ area: 'Queues', reason: 'no response within 6 seconds' }] });
  expect(runs).toBe(1);
  await viewer.leave();
});

it('drops the previous result when a check fails', async () => {
  const results = [async () => 'fine', () => Promise.reject(new Error('denied')), async () => 'fine'];
  const { advance, watch } = samplerOf(() => results.shift()!());
  const viewer = watch();
  await advance(4_000);
  expect(viewer.samples.map(({ unchecked }) => unchecked[0]?.reason)).toEqual([undefined, 'denied', undefined]);
  await viewer.leave();
});
