import { expect, it, jest } from '@jest/globals';
import { MessageEncoder } from '@trunkline/call-router';
import { fromUtf8, silentLogger, utf8 } from '@trunkline/kernel';
import { VirtualClock } from '@trunkline/platform';
import type { BusEngine } from '../../core/engine.js';
import { CallRecorder } from './call-recorder.js';

const BYTES_PER_SECOND = 128 * 1024;

function createRecorder(calls?: { copyBytesPerSecond: number }) {
  const clock = new VirtualClock();
  const publish = jest.fn<BusEngine['publish']>(() => Promise.resolve());
  const engine = { capabilities: { durable: true, calls }, publish };
  const recorder = new CallRecorder({ engine: engine as never, clock, logger: silentLogger });
  const encoder = new MessageEncoder();
  const writtenOf = (count: number, record: 'headers' | 'payloads', call = 'login', bytes = 8) => {
    const body = encoder.encode({ value: new Uint8Array(bytes - 7), headers: new Map() });
    publish.mockClear();
    for (let index = 0; index < count; index++) {
      if (recorder.reserve(call, bytes, record)) recorder.add(call, body, record);
    }
    recorder.flush();
    return publish.mock.calls.flatMap(([copies]) => copies).length;
  };
  return { clock, writtenOf, recorder, encoder, publish };
}

it('limits the copies without payloads by their number, and leaves the others their budget', () => {
  const { clock, writtenOf } = createRecorder();
  expect(writtenOf(10_000, 'headers')).toBe(32 * 250 - 1);
  expect(writtenOf(1_000, 'payloads')).toBe(1_000);
  clock.advance(500);
  expect(writtenOf(1_000, 'headers')).toBe(0);
  clock.advance(500);
  expect(writtenOf(1_000, 'headers')).toBe(250);
});

it('gives one busy call the whole burst, and then the whole rate', () => {
  const { clock, writtenOf } = createRecorder({ copyBytesPerSecond: BYTES_PER_SECOND });
  expect(writtenOf(5_000, 'payloads', 'busy', 1_024)).toBe(32 * 128 - 1);
  clock.advance(1_000);
  expect(writtenOf(5_000, 'payloads', 'busy', 1_024)).toBe(128);
});

it.each([1, 40])('records a rare call beside %i busy ones, within the same rate', (busyCalls) => {
  const { clock, writtenOf } = createRecorder({ copyBytesPerSecond: BYTES_PER_SECOND });
  const flood = (count: number) => {
    let written = 0;
    for (let call = 0; call < busyCalls; call++)
      written += writtenOf(count / busyCalls, 'payloads', `busy${call}`, 1_024);
    return written;
  };
  flood(5_000);
  let [rare, busy] = [0, 0];
  for (let step = 0; step < 300; step++) {
    clock.advance(100);
    busy += flood(40);
    if (step % 30 === 0) rare += writtenOf(1, 'payloads', 'rare', 4_096);
  }
  expect({ rare, kibibytes: busy + 4 * rare }).toEqual({ rare: 10, kibibytes: expect.closeTo(30 * 128, -2) });
});

it.each(['headers', 'payloads'] as const)('records the %s of a large message whose buffer has been freed', (record) => {
  const { recorder, encoder, publish } = createRecorder();
  const payload = 'x'.repeat(10_000);
  const body = encoder.encode({ value: utf8(payload), headers: new Map([['tl-correlation-id', utf8('a')]]) });
  recorder.add('login', body, record);
  (body.buffer as ArrayBuffer).transfer(0);
  recorder.flush();
  const [{ value, headers }] = publish.mock.calls[0]![0];
  expect({ value: fromUtf8(value), id: fromUtf8(headers.get('tl-correlation-id')) }).toEqual({
    value: record === 'payloads' ? payload : '',
    id: 'a',
  });
});
