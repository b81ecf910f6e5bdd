import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from '@jest/globals';
import { personalize, placeholdersOf } from './placeholders.js';
import { ReaderList } from './reader-list.js';

const dir = mkdtempSync(join(tmpdir(), 'trunkline-lists-'));
afterAll(() => rmSync(dir, { recursive: true }));

async function read(content: string | Buffer, text = '{{first_name}}', encoding?: string) {
  writeFileSync(join(dir, 'list.csv'), content);
  const list = new ReaderList(join(dir, 'list.csv'), placeholdersOf(text), encoding);
  const readers: string[] = [];
  for await (const { to, fields = {} } of list) readers.push(`${to} ${personalize(text, fields)}`);
  return { readers, ...list.report };
}

const LIST = 'First name,E-Mail\nŠárka,s@a.example\n"Bob\n""B""",b@a.example\n';
const ANSI = Buffer.from(LIST.replace('Š', '\x8a'), 'latin1');

it.each<[string, string | Buffer, string]>([
  ['semicolons, CRLF and a BOM', `\ufeff${LIST.replaceAll(',', ';').replaceAll('\n', '\r\n')}`, 'windows-1252'],
  ['tabs in UTF-16', Buffer.from(`\ufeff${LIST.replaceAll(',', '\t')}`, 'utf16le'), 'utf-8'],
  ['CR', LIST.replaceAll('\n', '\r'), 'utf-8'],
  ['a title and blank rows', `sep=,\nReaders,\n\n${LIST},\n\n`, 'utf-8'],
  ['a given encoding', ANSI, 'windows-1252'],
])('reads a list with %s', async (_, content, encoding) => {
  expect(await read(content, undefined, encoding)).toMatchObject({
    readers: ['s@a.example Šárka', 'b@a.example Bob "B"'],
    errors: [],
  });
});

it('reports bad rows by line, and keeps the rows after an unclosed quote', async () => {
  const rows = ['"Open,o@a.example', 'Cy,c@a.example', '"Di",d@a.example', 'Ed,ed', ',f@a.example', 'G,g@a.example,x'];
  const { readers, errors } = await read(Buffer.concat([ANSI, Buffer.from(rows.join('\n'))]));
  expect(readers).toEqual(['b@a.example Bob "B"', 'c@a.example Cy', 'd@a.example Di']);
  expect(errors.map(({ line, reason }) => `${line} ${reason}`)).toEqual(
    [/^2 .*encoding/, /^5 a quote/, /^8 "ed" is not/, /^9 "first_name" is empty/, /^10 .*3 fields/].map((pattern) =>
      expect.stringMatching(pattern),
    ),
  );
});

it('reports an address whose domain is in another encoding', async () => {
  const list = Buffer.concat([Buffer.from('email\na@müller.example\n'), Buffer.from('b@müller.example', 'latin1')]);
  expect(await read(list, 'Hi')).toMatchObject({
    readers: ['a@müller.example Hi'],
    errors: [{ line: 3, reason: expect.stringContaining('give its encoding') }],
  });
});

it('reports an address with an invisible character', async () => {
  expect(await read('email\n\u200ba@a.example\nb@a.example', 'Hi')).toMatchObject({
    readers: ['b@a.example Hi'],
    errors: [{ line: 2, reason: expect.stringContaining('invisible') }],
  });
});

it('uses the default for an empty field', async () => {
  expect((await read('email,name\na@a.example,', '{{ name | reader }}')).readers).toEqual(['a@a.example reader']);
});

it.each([
  ['a@a.example,Ada', 'needs a header'],
  ['PK\x03\x04\0\0', 'not a text file'],
  ['email,name\na@a.example,Ada', 'expected one column "first_name", found 0 among email, name'],
  ['email,E-Mail,first name', 'expected one column "email", found 2'],
  ['email,first name\nada,Ada', 'no valid row; line 2'],
])('rejects %j', async (content, message) => {
  await expect(read(content)).rejects.toThrow(message);
});
