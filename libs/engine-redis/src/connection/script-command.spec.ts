import { expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import { Command } from 'ioredis';
import { callScript } from './script-command.js';
import { callUncopied } from './uncopied-command.js';

/** Any UTF-16 code units, including lone surrogates. */
const text = fc.array(fc.integer({ min: 0, max: 0xffff })).map((units) => String.fromCharCode(...units));
const bytes = fc.uint8Array().map((array) => Buffer.from(array));
const anyArguments = fc.array(fc.oneof(text, fc.string(), fc.integer(), fc.double(), bytes), { maxLength: 25 });

/** A mock client that collects what a command writes to the socket. */
function written(send) {
  const parts = [];
  const stream = { write: (part) => parts.push(Buffer.from(part)), cork() {}, uncork() {} };
  send({ stream, sendCommand: (command) => stream.write(command.toWritable(stream)) });
  return Buffer.concat(parts).toString('latin1');
}

it.each([
  ['callScript', (client, args) => callScript(client, args, false)],
  ['callUncopied', (client, args) => callUncopied(client, 'evalsha', args)],
])('%s writes the same bytes as ioredis', async (_name, call) => {
  await fc.assert(
    fc.property(anyArguments, (args) => {
      const expected = written((client) => client.sendCommand(new Command('evalsha', [...args])));
      expect(written((client) => call(client, args))).toBe(expected);
    }),
    { numRuns: 1_000 },
  );
});
