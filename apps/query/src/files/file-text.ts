import { createReadStream } from 'node:fs';
import { TextDecoder } from 'node:util';

/** Returns UTF-8 or UTF-16 if the whole file is valid in it, and otherwise the fallback. */
export async function detectEncoding(path: string, fallback: string | undefined): Promise<string> {
  const [head = []] = (await createReadStream(path, { end: 1 }).toArray()) as Buffer[];
  const [first, second] = head;
  if ((first === 0xff && second === 0xfe) || second === 0) return 'utf-16le';
  if ((first === 0xfe && second === 0xff) || first === 0) return 'utf-16be';
  try {
    for await (const _ of fileText(path, 'utf-8'));
    return 'utf-8';
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code !== 'ERR_ENCODING_INVALID_ENCODED_DATA') throw cause;
    if (fallback !== undefined) return fallback;
    throw new Error('not valid UTF-8; save it as "CSV UTF-8", or set QUERY_FILES_ENCODING, such as windows-1252', {
      cause,
    });
  }
}

/** Streams a file's text with LF line endings. DuckDB reads few encodings, and rejects mixed line endings. */
export async function* fileText(path: string, encoding: string): AsyncGenerator<string, void, undefined> {
  const decoder = new TextDecoder(encoding, { fatal: true });
  let followsCr = false;
  for await (const bytes of createReadStream(path) as AsyncIterable<Buffer>) {
    const text = decoder.decode(bytes, { stream: true });
    if (text.includes('\0')) throw new Error('not a text file; save it as "CSV UTF-8"');
    yield (followsCr ? text.replace(/^\n/, '') : text).replaceAll(/\r\n?/g, '\n');
    followsCr = text.endsWith('\r');
  }
  yield decoder.decode();
}
