import { isUtf8 } from 'node:buffer';
import { TextFileError } from './text-file-error.js';

export interface TextEncoding {
  readonly name: string;
  /** Size of a code unit. */
  readonly unitBytes: 1 | 2 | 4;
  readonly bigEndian: boolean;
  /** Returns undefined if the bytes are invalid in this encoding. Keeps a byte order mark. */
  decode(bytes: Buffer): string | undefined;
}

/** How much of the start of a file is used to detect its encoding. */
const SAMPLE_BYTES = 4096;
/** Tab, line feed, form feed, carriage return and escape. */
const TEXT_CONTROLS = new Set([0x09, 0x0a, 0x0c, 0x0d, 0x1b]);

const UTF_8: TextEncoding = {
  name: 'utf-8',
  unitBytes: 1,
  bigEndian: false,
  decode: (bytes) => (isUtf8(bytes) ? bytes.toString('utf8') : undefined),
};

/** UTF-32 comes first: its little-endian mark starts with that of UTF-16. */
const BYTE_ORDER_MARKS: readonly (readonly [hex: string, label: string])[] = [
  ['fffe0000', 'utf-32le'],
  ['0000feff', 'utf-32be'],
  ['efbbbf', 'utf-8'],
  ['fffe', 'utf-16le'],
  ['feff', 'utf-16be'],
];

const BINARY_SIGNATURES: readonly (readonly [hex: string, format: string])[] = [
  ['1f8b', 'a gzip archive'],
  ['28b52ffd', 'a zstd archive'],
  ['504b0304', 'a ZIP archive or an Office document'],
  ['d0cf11e0', 'an Office document'],
  ['89504e47', 'a PNG image'],
  ['ffd8ff', 'a JPEG image'],
];

/** Looks up a WHATWG encoding label, `utf-32le` or `utf-32be`. */
export function encodingByLabel(label: string, file: string): TextEncoding {
  // Node and iconv also spell these without the hyphen, and Python and editors add a suffix for the mark.
  const name = label
    .trim()
    .toLowerCase()
    .replace(/^utf[-_]?(8|16|32)[-_]?(le|be)?(?:[-_]?(?:sig|bom))?$/, 'utf-$1$2');
  if (name === 'utf-8') return UTF_8;
  if (name === 'utf-32' || name === 'utf-32le') return utf32(false);
  if (name === 'utf-32be') return utf32(true);
  try {
    return whatwgEncoding(name === 'latin-1' ? 'latin1' : name);
  } catch (cause) {
    const reason = `unknown encoding "${label}"; use a name such as utf-8, utf-16le, windows-1252 or shift_jis`;
    throw new TextFileError('UNKNOWN_ENCODING', file, reason, { cause });
  }
}

/** Chooses the encoding from the first bytes: a byte order mark, else `label`, else UTF-16 or UTF-32 by shape, else UTF-8. */
export function detectEncoding(start: Buffer, label: string | undefined, file: string): TextEncoding {
  const named = label === undefined ? undefined : encodingByLabel(label, file);
  const hex = start.toString('hex', 0, 4);
  const marked = BYTE_ORDER_MARKS.find(([mark]) => hex.startsWith(mark));
  if (marked !== undefined) return encodingByLabel(marked[1], file);
  const binary = BINARY_SIGNATURES.find(([signature]) => hex.startsWith(signature));
  if (binary !== undefined && (named?.unitBytes ?? 1) === 1) {
    throw new TextFileError('BINARY', file, `not a text file; it looks like ${binary[1]}`);
  }
  return named ?? wideEncoding(start, file) ?? UTF_8;
}

/** Recognizes UTF-16 and UTF-32 without a byte order mark by the zero bytes of their ASCII characters. */
export function wideEncoding(start: Buffer, file: string): TextEncoding | undefined {
  const sample = start.subarray(0, SAMPLE_BYTES);
  if (!sample.includes(0)) return undefined;
  // A complete UTF-8 line before the first zero byte means that wide text was appended to a UTF-8 file.
  const head = sample.subarray(0, sample.indexOf(0));
  const firstLine = head.subarray(0, head.indexOf(0x0a) + 1);
  if (firstLine.length < head.length && isUtf8Line(firstLine)) return undefined;
  // UTF-8 with a stray NUL also decodes as UTF-16, to mostly CJK characters.
  const couldBeUtf8 = isUtf8(sample) && !hasControls(sample.toString().replaceAll('\0', ''));
  let best: TextEncoding | undefined;
  let bestShare = 0;
  for (const label of ['utf-32le', 'utf-32be', 'utf-16le', 'utf-16be']) {
    const encoding = encodingByLabel(label, file);
    const units = sample.subarray(0, sample.length - (sample.length % encoding.unitBytes));
    // The sample may end inside a surrogate pair.
    const text = encoding.decode(units) ?? encoding.decode(units.subarray(0, -encoding.unitBytes));
    if (text === undefined || text === '' || hasControls(text)) continue;
    const share = text.replace(/[^\t\n\r -~]/g, '').length / text.length;
    const plausible = share > 0.5 || (!couldBeUtf8 && (share >= 0.2 || /[\r\n]/.test(text)));
    if (plausible && share > bestShare) [best, bestShare] = [encoding, share];
  }
  return best;
}

/** Guesses the encoding of a line that is not UTF-8. Undefined if nothing but "a legacy encoding" can be said. */
export function likelyLegacyEncoding(line: Buffer): string | undefined {
  // Western European text has accents between ASCII letters; other scripts have long runs of high bytes.
  return /[\x80-\xff]{4}/.test(line.toString('latin1')) ? undefined : 'windows-1252';
}

/** Whether a line that could not be decoded is binary data rather than text in another encoding. */
export function looksBinary(line: Buffer): boolean {
  return hasControls(line.toString('latin1'));
}

/** Whether the bytes are UTF-8 text that ends in a line feed, and too regular to be UTF-16 by coincidence. */
export function isUtf8Line(bytes: Buffer): boolean {
  if (bytes.at(-1) !== 0x0a || !isUtf8(bytes)) return false;
  const text = bytes.toString();
  return /[ -~]{3}/.test(text) && !hasControls(text);
}

/** Whether there is a control character that text files do not contain. */
function hasControls(text: string): boolean {
  for (let at = 0; at < text.length; at++) {
    const code = text.charCodeAt(at);
    if (code < 0x20 && !TEXT_CONTROLS.has(code)) return true;
  }
  return false;
}

function whatwgEncoding(label: string): TextEncoding {
  const decoder = new TextDecoder(label, { fatal: true, ignoreBOM: true });
  return {
    name: decoder.encoding,
    unitBytes: decoder.encoding.startsWith('utf-16') ? 2 : 1,
    bigEndian: decoder.encoding === 'utf-16be',
    decode(bytes) {
      try {
        // Without `stream`, some Node versions decode windows-1252 as Latin-1 and lose the euro sign and curly quotes.
        return decoder.decode(bytes, { stream: true }) + decoder.decode();
      } catch {
        return undefined;
      }
    },
  };
}

function utf32(bigEndian: boolean): TextEncoding {
  return {
    name: bigEndian ? 'utf-32be' : 'utf-32le',
    unitBytes: 4,
    bigEndian,
    decode(bytes) {
      if (bytes.length % 4 !== 0) return undefined;
      let text = '';
      for (let at = 0; at < bytes.length; at += 4) {
        const point = bigEndian ? bytes.readUInt32BE(at) : bytes.readUInt32LE(at);
        if (point > 0x10ffff || (point >= 0xd800 && point <= 0xdfff)) return undefined;
        text += String.fromCodePoint(point);
      }
      return text;
    },
  };
}
