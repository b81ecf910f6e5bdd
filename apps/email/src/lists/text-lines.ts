import { createReadStream } from 'node:fs';
import { createInterface } from 'node:readline';
import { Readable } from 'node:stream';
import { TextDecoder } from 'node:util';
import { encodingOf } from '../mail/text-file.js';

/** Yields the lines of a file with any line endings. Invalid bytes become U+FFFD. */
export async function* textLines(path: string, encoding = 'utf-8'): AsyncGenerator<string, void, undefined> {
  const input = Readable.from(decode(path, encoding), { highWaterMark: 1 });
  try {
    yield* createInterface({ input, crlfDelay: Infinity });
  } finally {
    input.destroy();
  }
}

async function* decode(path: string, encoding: string): AsyncGenerator<string, void, undefined> {
  let decoder: TextDecoder | undefined;
  for await (const bytes of createReadStream(path) as AsyncIterable<Buffer>) {
    decoder ??= new TextDecoder(encodingOf(bytes, encoding));
    yield decoder.decode(bytes, { stream: true });
  }
  yield decoder?.decode() ?? '';
}
