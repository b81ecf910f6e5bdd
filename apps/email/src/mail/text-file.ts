import { isUtf8 } from 'node:buffer';
import { readFileSync } from 'node:fs';

/** Reads a file in UTF-8 or UTF-16, and normalizes its line endings. Invalid text throws instead of being replaced. */
export function readTextFile(path: string): string {
  const bytes = readFileSync(path);
  const encoding = encodingOf(bytes);
  const isInvalid = (part: Buffer): boolean => !isUtf8(part) || part.includes(0);
  if (encoding === 'utf-8' && isInvalid(bytes)) {
    const lines = bytes.toString('latin1').split(/\r\n?|\n/);
    const index = lines.findIndex((line) => isInvalid(Buffer.from(line, 'latin1')));
    throw new Error(`line ${index + 1}: not valid UTF-8; save the file as UTF-8`);
  }
  return new TextDecoder(encoding, { fatal: true }).decode(bytes).replace(/\r\n?/g, '\n');
}

/** UTF-16 starts with a byte order mark, or with an ASCII character that has one zero byte. */
export function encodingOf([first, second, third]: Uint8Array, fallback = 'utf-8'): string {
  if (first === 0xef && second === 0xbb && third === 0xbf) return 'utf-8';
  if ((first === 0xff && second === 0xfe) || second === 0) return 'utf-16le';
  return (first === 0xfe && second === 0xff) || first === 0 ? 'utf-16be' : fallback;
}
