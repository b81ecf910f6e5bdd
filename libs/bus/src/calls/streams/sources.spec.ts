import { createReadStream } from 'node:fs';
import { setImmediate } from 'node:timers/promises';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { MemoryEngine } from '@trunkline/engine-memory';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { Bus } from '../../bus.js';
import { bytes, json } from '../../core/contracts/codec.js';
import { call } from '../../core/contracts/contract.js';

const Upload = call.upload('upload', { request: json<null>(), part: bytes(), reply: json<number[]>() });
const Download = call.stream('download', { request: json<null>(), item: bytes() });

function* reusingOneBuffer(): Generator<Uint8Array> {
  const buffer = Buffer.alloc(1);
  for (const value of [1, 2, 3, 4]) yield buffer.fill(value);
}

async function concatenated(chunks: AsyncIterable<Uint8Array>): Promise<number[]> {
  const values: number[] = [];
  for await (const chunk of chunks) values.push(...chunk);
  return values;
}

let bus: Bus;
beforeEach(async () => {
  const engine = new MemoryEngine();
  const publish = engine.publish.bind(engine);
  // An engine with a network connection reads the bytes some time after the call.
  engine.publish = (messages) => setImmediate().then(() => publish(messages));
  bus = new Bus({ service: 'shop', engine, clock: nodeClock, random: nodeRandom });
  bus.respondUpload(Upload, (_, { parts }) => concatenated(parts));
  bus.respondStream(Download, reusingOneBuffer);
  await bus.start();
});
afterEach(() => bus.close());

it('an upload rejects with the error of a file stream that fails before it is read', async () => {
  const responder = bus.handler('respond upload');
  responder?.pause();
  const file = createReadStream('no-such-file').on('close', () => responder?.resume());
  await expect(bus.upload(Upload, null, file)).rejects.toMatchObject({ code: 'ENOENT' });
}, 5_000);

it('the source of an upload may reuse its buffer', async () => {
  expect(await bus.upload(Upload, null, reusingOneBuffer())).toEqual([1, 2, 3, 4]);
});

it('the generator of a stream may reuse its buffer', async () => {
  expect(await concatenated(bus.requestStream(Download, null))).toEqual([1, 2, 3, 4]);
});
