import { expect, it, jest } from '@jest/globals';
import { MessageEncoder } from '@trunkline/calls';
import { silentLogger, utf8 } from '@trunkline/kernel';
import { VirtualClock } from '@trunkline/platform';
import type { BusEngine } from '../../core/engine.js';
import { CallRecorder } from './call-recorder.js';

it('limits the copies without payloads by their number, and leaves the others their budget', () => {
  const clock = new VirtualClock();
  const publish = jest.fn<BusEngine['publish']>(() => Promise.resolve());
  const engine = { capabilities: { durable: true }, publish };
  const recorder = new CallRecorder({ engine: engine as never, clock, logger: silentLogger });
  const body = new MessageEncoder().encode({ value: utf8('1'), headers: new Map() });
  const writtenOf = (count: number, record: 'headers' | 'payloads') => {
    publish.mockClear();
    for (let index = 0; index < count; index++) recorder.add('login', body, record);
    recorder.flush();
    return publish.mock.calls.flatMap(([copies]) => copies).length;
  };
  expect(writtenOf(10_000, 'headers')).toBe(32 * 250 - 1);
  expect(writtenOf(1_000, 'payloads')).toBe(1_000);
  clock.advance(500);
  expect(writtenOf(1_000, 'headers')).toBe(0);
  clock.advance(500);
  expect(writtenOf(1_000, 'headers')).toBe(250);
});
