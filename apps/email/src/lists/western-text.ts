import { createReadStream } from 'node:fs';
import { encodingOf } from '../mail/text-file.js';

/** Byte sequences that Western text in Windows-1252 does not have. */
const OTHER_ENCODINGS = [
  // UTF-8.
  /[\xc2-\xde][\x80-\xbf]|[\xe0-\xf4][\x80-\xbf]{2}/,
  // A word in another script.
  /[\x80-\xff]{4}/,
  // Unassigned bytes, or a symbol or capital within a word, as in the encodings of DOS, Mac OS and Central Europe.
  /[\x81\x8d\x8f\x90\x9d]|[a-z][\x82-\x84\x87-\x8e\x91\x9f\xc0-\xd6]|[A-Za-z][\x80-\x91\x93-\x95\x98-\x9b\x9f\xa1-\xac\xae-\xb3\xb9-\xbf][a-z]/,
];

/** Whether a file is not Unicode, and reads as Western text in Windows-1252, like Excel's plain "CSV" in those locales. */
export async function looksLikeWindows1252(path: string): Promise<boolean> {
  let [text, hasAccents] = ['', false];
  for await (const bytes of createReadStream(path) as AsyncIterable<Buffer>) {
    if (text === '' && encodingOf(bytes, '') !== '') return false;
    text = text.slice(-3) + bytes.toString('latin1');
    for (const pattern of OTHER_ENCODINGS) if (pattern.test(text)) return false;
    hasAccents ||= /[\x80-\xff]/.test(text);
  }
  return hasAccents;
}
