import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { afterAll, describe, expect, it } from '@jest/globals';
import { parseProperties, readProperties } from './properties.js';

const directory = mkdtempSync(join(tmpdir(), 'trunkline-properties-'));
const path = join(directory, 'server.properties');
afterAll(() => rmSync(directory, { recursive: true }));

describe('properties syntax', () => {
  it.each([
    ['# a comment \\\n! another\na=1', { a: '1' }],
    [' b : two words\t\nc three\nd\t= = 4', { b: 'two words', c: 'three', d: '= 4' }],
    ['d\\ e\\:f=x\\=y', { 'd e:f': 'x=y' }],
    ['long=one,\\\n     #two\nnext=1', { long: 'one,#two', next: '1' }],
    ['a=1\\\n\nb=2\\', { a: '1', b: '2' }],
    ['empty=\nalone', { empty: '', alone: '' }],
    ['text=\\u0041\\tb\u2028c', { text: 'A\tb\u2028c' }],
    ['windows=C:\\\\users\\\\\nnext=1', { windows: 'C:\\users\\', next: '1' }],
    ['a=1\na=2', { a: '2' }],
  ])('reads %j', (text, expected) => {
    const { values, problems } = parseProperties(text, 'f');
    expect([Object.fromEntries(values), problems]).toEqual([expected, []]);
  });

  it('records the line on which an entry starts', () => {
    expect(Object.fromEntries(parseProperties('#\na=1,\\\n 2\n\nb=3', 'f').lines)).toEqual({ a: 2, b: 5 });
  });

  it('rejects a malformed Unicode escape, as Java does', () => {
    expect(parseProperties('\nlog.dirs=C:\\users', 'f').problems).toEqual([
      { key: 'log.dirs', message: expect.stringContaining('f, line 2: log.dirs has a malformed \\uXXXX escape') },
    ]);
  });

  it.each([
    ['log.dirs=C:\\kafka\\data', 'is read as "C:kafkadata": a backslash starts an escape'],
    ['log.dirs="/var/data"', 'quotes are part of the value'],
    ['log.dirs=/var/data # disk 1', 'a comment must be on a line of its own'],
  ])('warns about %j', (text, warning) => {
    expect(parseProperties(text, 'f').warnings).toEqual([expect.stringContaining(warning)]);
  });
});

describe('a properties file', () => {
  const text = 'broker.rack=Zürich\r\nlisteners=a,\\\r\n  b\r\n';

  it.each([
    ['Notepad, UTF-8 with BOM', Buffer.from(`\ufeff${text}`)],
    ['Notepad, ANSI', Buffer.from(`# Réglages\r\n${text.replace('ü', '\\u00fc')}`, 'latin1')],
    ['Notepad, UTF-16 BE', Buffer.from(`\ufeff${text}`, 'utf16le').swap16()],
    ['PowerShell redirection', Buffer.from(`\ufeff${text}`, 'utf16le')],
    ['echo, with its trailing spaces', Buffer.from(text.replace('ch', 'ch '))],
    ['a browser, with no-break spaces', Buffer.from(`\u00a0# a\n\u00a0\n\u00a0${text.replace('=', '\u00a0=\u00a0')}`)],
    ['an editor that uses CR', Buffer.from(text.replaceAll('\n', ''))],
    ['cat, from two files with BOMs', Buffer.from(`\ufeff${text.replace('\n', '\n\ufeff')}`)],
    ['printf, without a final newline', Buffer.from(text.trimEnd())],
  ])('is read as saved by %s', (_name, bytes) => {
    writeFileSync(path, bytes);
    expect(Object.fromEntries(readProperties(path).values)).toEqual({ 'broker.rack': 'Zürich', listeners: 'a,b' });
  });

  it.each(['broker.rack=Zürich', 'broker.räck=a'])('has a problem with %s in Latin-1', (entry) => {
    writeFileSync(path, `node.id=1\n${entry}`, 'latin1');
    const { values, problems } = readProperties(path);
    expect([...values.keys()]).toEqual(['node.id']);
    expect(problems).toMatchObject([{ message: expect.stringMatching(/line 2: .* save the file as UTF-8/) }]);
  });

  it.each([
    [gzipSync(text), ', line 1: not a text file'],
    [Buffer.concat([Buffer.from(text), Buffer.from('node.id=2\r\n', 'utf16le')]), ', line 4: not a text file'],
  ])('is rejected when it is binary or mixes encodings (%#)', (bytes, message) => {
    writeFileSync(path, bytes);
    expect(() => readProperties(path)).toThrow(path + message);
  });
});
