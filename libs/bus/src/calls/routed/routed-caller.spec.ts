import { expect, it } from '@jest/globals';
import { MessageEncoder, type RequestFrame, decodeMessage } from '@trunkline/call-router';
import { fromUtf8, silentLogger, utf8 } from '@trunkline/kernel';
import { VirtualClock } from '@trunkline/platform';
import { CallRecorder } from './call-recorder.js';
import { RoutedCaller } from './routed-caller.js';

/** A recording budget whose initial burst is enough for two requests with `VALUE`. */
const COPY_BYTES_PER_SECOND = 1_000;
const VALUE = new Uint8Array(10_000);

function createCaller() {
  const clock = new VirtualClock();
  const engine = { capabilities: { durable: true, calls: { copyBytesPerSecond: COPY_BYTES_PER_SECOND } } };
  const recorder = new CallRecorder({ engine: engine as never, clock, logger: silentLogger });
  const limits = { maxHeaders: 2, maxHeaderBytes: 1_000 };
  const deps = { clock, logger: silentLogger, limits, recorder, requestEncoder: new MessageEncoder() };
  const frames: RequestFrame[] = [];
  const connection = { call: 'price', state: 'up', send: (frame: RequestFrame) => frames.push(frame) };
  const caller = new RoutedCaller(deps as never, connection as never, {} as never);
  /** Returns the `tl-record` header with which the request is sent. */
  const send = (id: string, headerNames: readonly string[] = []) => {
    const message = { channel: 'price', value: VALUE, headers: new Map(headerNames.map((name) => [name, utf8('1')])) };
    caller.send({ id, message, deadlineMs: Infinity, record: 'payloads', onFailure: () => {} } as never);
    const mark = decodeMessage(frames.at(-1)!.body)!.headers.get('tl-record');
    return mark && fromUtf8(mark);
  };
  return { caller, send };
}

it('marks a request that exceeds the budget, unless that would take its headers over their limit', () => {
  const { send } = createCaller();
  expect([send('a'), send('b')]).toEqual([undefined, undefined]);
  expect(send('c', ['one'])).toBe('omitted');
  expect(send('d', ['one', 'two'])).toBeUndefined();
});

it('spends no budget on a request that is refused before its copy is written', () => {
  const { caller, send } = createCaller();
  for (const id of ['a', 'b', 'c']) {
    send(id);
    caller.refused(id, 'overloaded');
  }
  expect([send('d'), send('e'), send('f')]).toEqual([undefined, undefined, 'omitted']);
});
