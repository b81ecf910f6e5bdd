import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PassThrough, Readable } from 'node:stream';
import { gzipSync } from 'node:zlib';
import { afterAll, describe, expect, it } from '@jest/globals';
import {
  type TextOptions,
  type TextSource,
  decodeText,
  readJsonFile,
  readTextFile,
  readTextFileSync,
  readTextLines,
} from './text-file.js';

const directory = mkdtempSync(join(tmpdir(), 'text-file-'));
afterAll(() => rmSync(directory, { recursive: true }));

function save(content: Uint8Array | string): string {
  const path = join(directory, 'input.txt');
  writeFileSync(path, content);
  return path;
}

function inChunks(bytes: Buffer, size: number): Readable {
  const count = Math.ceil(bytes.length / size);
  return Readable.from(Array.from({ length: count }, (_, index) => bytes.subarray(index * size, (index + 1) * size)));
}

async function lines(source: TextSource, options?: TextOptions): Promise<string[]> {
  const texts: string[] = [];
  for await (const line of readTextLines(source, options)) texts[line.number - 1] = line.text;
  return texts;
}

const ENCODERS: Record<string, (text: string) => Buffer> = {
  'UTF-8': (text) => Buffer.from(text),
  'UTF-16 LE': (text) => Buffer.from(text, 'utf16le'),
  'UTF-16 BE': (text) => Buffer.from(text, 'utf16le').swap16(),
};
// U+010A and U+0D0A contain the bytes of LF and CR in UTF-16. `node:readline` would end a line at U+2028.
const LINES = ['name=Zoë 😀', '', 'a\u2028b\u0085c \u010a\u0d0a \ufffd', 'the last line'];

describe.each(Object.entries(ENCODERS))('a file in %s', (name, encode) => {
  const forms = ['', '\ufeff'].flatMap((mark) => ['\n', '\r\n', '\r'].map((ending) => [mark, ending]));

  it.each(forms)('is read with mark %j and line ending %j', async (mark, ending) => {
    const bytes = encode(mark + LINES.join(ending) + ending);
    const options = { encoding: mark === '' ? name.replace(' ', '') : undefined };
    expect(readTextFileSync(save(bytes), options)).toBe(`${LINES.join('\n')}\n`);
    expect(await readTextFile(save(bytes), options)).toBe(`${LINES.join('\n')}\n`);
    expect(await lines(save(bytes), options)).toEqual(LINES);
    for (const size of [2, 3, 7]) expect(await lines(inChunks(bytes, size), options)).toEqual(LINES);
  });

  it('drops the marks of concatenated files and keeps a last line without an ending', async () => {
    expect(await lines(save(encode('\ufeffa\r\n\ufeffb\ufeffc')))).toEqual(['a', 'b\ufeffc']);
  });
});

describe('legacy encodings', () => {
  const ansi = Buffer.from('ok\r\ncaf\xe9 \x80 \x93x\x94\r\n', 'latin1');

  it('are reported with the line and the way to name the encoding', async () => {
    await expect(lines(save(ansi), { name: 'in.txt', encodingOption: '--encoding' })).rejects.toThrow(
      /^in.txt, line 2: not valid UTF-8; save the file as UTF-8, or name its encoding with --encoding/,
    );
  });

  it('are reported with the right line late in a large file', async () => {
    const path = save(Buffer.concat([Buffer.from('é\r\n'.repeat(100_000)), ansi]));
    await expect(lines(path)).rejects.toThrow('line 100002: not valid UTF-8');
  });

  it.each(['cp1252', 'Latin1'])('are read as %s', (encoding) => {
    expect(decodeText(ansi, 'f', { encoding })).toBe('ok\ncafé € “x”\n');
  });

  it('may be multi-byte', async () => {
    const bytes = Buffer.from('93fa967b8cea82cc82c40a', 'hex');
    expect(await lines(inChunks(bytes, 1), { encoding: 'shift_jis' })).toEqual(['日本語のて']);
    expect(() => decodeText(Buffer.from('93', 'hex'), 'f', { encoding: 'shift_jis' })).toThrow('not valid SHIFT_JIS');
  });

  it('do not override a byte order mark', () => {
    expect(decodeText(Buffer.from('\ufeffé'), 'f', { encoding: 'latin1' })).toBe('é');
    expect(() => decodeText(Buffer.from('efbbbfe9', 'hex'), 'f', { encoding: 'latin1' })).toThrow('UTF-8');
  });
});

describe('input that cannot be read', () => {
  it.each([
    ['an archive', gzipSync('a')],
    ['accented UTF-16 without a mark', Buffer.from('Zoë', 'utf16le')],
  ])('is not mistaken for a legacy encoding: %s', (_name, bytes) => {
    expect(() => decodeText(bytes, 'f', { encodingOption: '--encoding' })).toThrow(
      /line 1: not a text file in UTF-8.*--encoding, such as utf-16le$/,
    );
  });

  it.each([
    ['a NUL', Buffer.from('first\nsecond\0line\n'), 'f, line 2: not a text file in UTF-8, since it has a NUL'],
    ['UTF-16 without a mark', Buffer.from('a=1\r\n', 'utf16le'), 'f, line 1: not a text file in UTF-8'],
    ['UTF-32', Buffer.from('fffe000061000000', 'hex'), 'f, line 1: not a text file in UTF-16LE'],
    ['truncated UTF-16', Buffer.from('\ufeffa\nbc', 'utf16le').subarray(0, -1), 'f, line 2: not valid UTF-16LE'],
    ['a lone surrogate', Buffer.from('\ufeffa\n\ud800b', 'utf16le'), 'f, line 2: not valid UTF-16LE'],
    [
      'UTF-16 appended to UTF-8',
      Buffer.concat([Buffer.from('{"a":1}\n'), Buffer.from('{"b":2}\r\n', 'utf16le')]),
      'f, line 2: not a text file in UTF-8',
    ],
  ])('is reported: %s', async (_name, bytes, message) => {
    expect(() => decodeText(bytes, 'f')).toThrow(message);
    await expect(lines(inChunks(bytes, 3), { name: 'f' })).rejects.toThrow(message);
  });

  it.each([
    [join(directory, 'absent'), 'no such file'],
    [directory, 'is a directory'],
  ])('is reported by every reader (%#)', async (path, reason) => {
    expect(() => readTextFileSync(path)).toThrow(`${path}: ${reason}`);
    await expect(readTextFile(path)).rejects.toThrow(`${path}: ${reason}`);
    await expect(lines(path)).rejects.toThrow(`${path}: ${reason}`);
  });

  it('rejects an unknown encoding without waiting for input', async () => {
    await expect(lines(new PassThrough(), { encoding: 'klingon' })).rejects.toThrow('unknown encoding "klingon"');
  });
});

describe('a stream', () => {
  it('yields a short line before more input arrives', async () => {
    const input = new PassThrough();
    input.write('a\n');
    expect((await readTextLines(input).next()).value).toEqual({ text: 'a', number: 1 });
  });

  it('stops at a line over the limit without reading all of it', async () => {
    const endless = new Readable({ read: () => endless.push(Buffer.alloc(100, 'x')) });
    await expect(lines(endless, { maxLineLength: 1000 })).rejects.toThrow(
      'standard input, line 1: the line is longer than 1000 characters',
    );
  });

  it('has no lines when it is empty', async () => {
    expect(await lines(save(''))).toEqual([]);
    expect(await lines(save('\r\r'))).toEqual(['', '']);
  });
});

describe('a JSON file', () => {
  it('is read as PowerShell saves it', async () => {
    expect(await readJsonFile(save(Buffer.from('\ufeff{\r\n"a": "é"\r\n}\r\n', 'utf16le')))).toEqual({ a: 'é' });
  });

  it.each([
    ['{\r\n  "a": 1,\r\n}', "f, line 3, column 1: not valid JSON: unexpected '}'; remove the comma"],
    ['{\n  "a": tru }', "f, line 2, column 8: not valid JSON: unexpected 't'"],
    ['[1.5e3, "\\u00e9", -1,\n “a”]', 'f, line 2, column 2: not valid JSON: unexpected U+201C; strings need straight'],
    ['{"a": 1}\n// note', "f, line 2, column 1: not valid JSON: unexpected '/'; JSON has no comments"],
    ['{"a": [1', 'f, line 1, column 9: not valid JSON: unexpected end of input'],
    ['['.repeat(100_000), 'f: not valid JSON'],
    [' \n', 'f: not valid JSON: it is empty'],
  ])('reports the position of the error (%#)', async (text, message) => {
    await expect(readJsonFile(save(text), { name: 'f' })).rejects.toThrow(message);
  });
});
