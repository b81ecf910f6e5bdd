import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { Bus, text, topic } from '@trunkline/bus';
import { silentLogger, utf8 } from '@trunkline/kernel';
import { CodecMissing, compression, nodeClock, nodeRandom } from '@trunkline/platform';
import { until } from '@trunkline/test-support';
import type { EmbeddedEngine } from './engine.js';
import { embedded } from './embedded.js';

// gzip stands in for zstd, so that these tests can write compressed records on every Node.
const MESSAGE = 'gzip is not available: it needs a newer Node';
const removeCodec = (direction: 'compress' | 'decompress') =>
  jest.spyOn(compression, direction).mockImplementation(() => {
    throw new CodecMissing('gzip', 'it needs a newer Node');
  });
const unsupported = expect.objectContaining({
  code: 'UNSUPPORTED_COMPRESSION_TYPE',
  message: expect.stringContaining(MESSAGE),
});

let engine: EmbeddedEngine;
let logged: string[];

async function start(set = {}): Promise<void> {
  const log = (...line: unknown[]): void => void logged.push(JSON.stringify(line));
  engine = embedded({ memory: true, set, logger: { ...silentLogger, warn: log, error: log } });
  await engine.start();
  await engine.ensure([{ channel: 'events', partitions: 1 }]);
}

const send = (type: 'none' | 'gzip') =>
  engine
    .native()
    .producer({ compression: type })
    .send({ topic: 'events', value: utf8('hello') });

beforeEach(() => void (logged = []));
afterEach(async () => {
  jest.restoreAllMocks();
  await engine.close();
});

describe('a codec that the runtime lacks', () => {
  it('fails the creation of a producer', async () => {
    await start();
    removeCodec('compress');
    expect(() => engine.native().producer({ compression: 'gzip' })).toThrow(unsupported);
  });

  it('makes the broker reject such batches and log the cause once', async () => {
    await start();
    removeCodec('decompress');
    await expect(send('gzip')).rejects.toEqual(unsupported);
    await expect(send('gzip')).rejects.toEqual(unsupported);
    await send('none');
    expect(logged.filter((line) => line.includes('are rejected'))).toEqual([expect.stringContaining(MESSAGE)]);
  });

  it('makes the broker reject batches for a topic that asks for it', async () => {
    await start({ 'compression.type': 'gzip' });
    removeCodec('compress');
    await expect(send('none')).rejects.toEqual(unsupported);
  });

  it('shows in health and the log, and the bus delivers the message once the codec is there', async () => {
    await start();
    await send('gzip');
    const missing = removeCodec('decompress');
    const received: string[] = [];
    const bus = new Bus({ service: 'app', engine, clock: nodeClock, random: nodeRandom });
    bus.subscribe(topic('events', text()), (value) => void received.push(value), { from: 'earliest' });
    try {
      await bus.start();
      await until('health names the codec', () => JSON.stringify(bus.health()).includes(MESSAGE));
      expect(bus.health().status).not.toBe('up');
      expect(logged.filter((line) => line.includes('cannot read events/0'))).toEqual([
        expect.stringContaining(MESSAGE),
      ]);
      missing.mockRestore();
      expect(await until('the message is delivered', () => received[0])).toBe('hello');
    } finally {
      await bus.close();
    }
  });
});
