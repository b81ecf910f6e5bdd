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
  return { readers, ...list.report, warnings: [...list.warnings] };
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
  const { readers, errors } = await read(Buffer.concat([ANSI, Buffer.from(rows.join('\n'))]), undefined, 'utf-8');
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
  ['name,phone\nAda,1', 'needs a column of e-mail addresses'],
  ['Buyer,Seller\na@a.example,b@a.example', 'several columns have addresses (Buyer, Seller)'],
  ['BEGIN:VCARD\nEMAIL;TYPE=HOME:a@a.example', 'vCard'],
  ['email,first name,status\na@a.example,Ada,unsubscribed', 'marked as unsubscribed'],
  ['email,first name,status\na@a.example,Ada,unsubscribed\nb@a.example,,', 'line 3: "first_name" is empty'],
  ['PK\x03\x04\0\0', 'not a text file'],
  ['email,name\na@a.example,Ada', 'expected one column "first_name", found 0 among email, name'],
  ['email,E-Mail,first name', 'expected one column "email", found 2'],
  ['email,first name\nada,Ada', 'no valid row; line 2'],
])('rejects %j', async (content, message) => {
  await expect(read(content)).rejects.toThrow(message);
});

it.each([
  'Notes,E-mail 1 - Label,E-mail 1 - Value,E-mail 2 - Value\n"x\ny",Home,a@a.example ::: c@a.example,d@a.example\n,,b@a.example,',
  'Name,Secondary Email,Primary Email\nAda,c@a.example,a@a.example\nBob,,b@a.example',
  'Lecteurs;\n\nPrénom;Adresse e-mail\nAda;a@a.example\nBob;b@a.example',
  'Owner,Work e-mail\nc@a.example,a@a.example\nc@a.example,b@a.example',
  '名前\t宛先\nAda\ta@a.example\nBob\tb@a.example',
  'a@a.example\nb@a.example',
  'Ada,a@a.example,email\nBob,b@a.example,post',
  'Ada <a@a.example>\nmailto:b@a.example',
])('finds the addresses of %j', async (content) => {
  expect(await read(content, 'Hi')).toMatchObject({ readers: ['a@a.example Hi', 'b@a.example Hi'], errors: [] });
});

it.each([
  ['Status', 'subscribed', 'Unsubscribed'],
  ['Email Marketing Consent', 'SUBSCRIBED', 'NEVER_SUBSCRIBED'],
  ['Tags', 'vip', '"vip, opted out"'],
  ['Unsubscribed?', 'FALSE', 'x'],
  ['UNSUB_TIME', '', '2024-01-02 10:00'],
  ['Email Opt Out', '0', '1'],
  ['Accepts Email Marketing', 'yes', 'no'],
  ['subscribed_to_emails', 'true', 'false'],
  ['Abgemeldet', 'nein', 'ja'],
  ['Group Membership', '* myContacts', '* myContacts ::: Unsubscribed'],
  ['Segment', 'VIP', 'Do not e-mail'],
  ['Status', 'active', 'complained'],
  ['Marketing', 'yes', 'no'],
  ['Marketing emails', 'TRUE', 'FALSE'],
  ['Newsletter subscription', 'sim', 'não'],
  ['Subscribe', '1.0', '0.0'],
  ['GDPR consent', '☑', '☐'],
  ['unsubscribed_at', 'NaT', '2024-01-02'],
  ['Unsubscribed', 'nee', 'ja'],
  ['email_disabled', 'false', 'true'],
  ['Do not allow Bulk Emails', 'Allow', 'Do Not Allow'],
  ['donotbulkemail', '0', '1'],
  ['Send Marketing Materials', 'Send', 'Do Not Send'],
  ['Can email', 'yes', 'no'],
])('leaves out every row of an address that the column %s marks', async (name, stays, leaves) => {
  const list = `email,${name}\nB@a.example,${stays}\na@a.example,${stays}\nb@a.example,${leaves}`;
  expect(await read(list, 'Hi')).toMatchObject({
    readers: ['a@a.example Hi'],
    unsubscribed: 2,
    optOutColumns: [name],
    rejected: 0,
  });
});

it('names every column from which it has read an opt-out, and no other', async () => {
  const list = 'email,Status,Opt out,Tags\na@a.example,active,no,\nb@a.example,cleaned,no,opted out';
  expect((await read(list, 'Hi')).optOutColumns).toEqual(['Status', 'Tags']);
});

it('keeps a reader whose status may describe an order, with a warning', async () => {
  const list = 'email,Status,Note\na@a.example,active,cancelled\nb@a.example,Cancelled,\nc@a.example,canceled,';
  expect(await read(list, 'Hi')).toMatchObject({
    accepted: 3,
    warnings: [expect.stringMatching(/^line 3: "Cancelled" in the column "Status".*rows like it: 2/)],
  });
});

it('takes no other column for such a mark', async () => {
  const list = 'email,Unsubscribe URL,SMS opt out,Status,Company\na@a.example,https://a.example,yes,0,Unsub Ltd';
  expect((await read(list, 'Hi')).readers).toEqual(['a@a.example Hi']);
});

it('takes a "no" in a column about something else for no such mark', async () => {
  const list =
    'email,Paid subscription,Works in marketing,Photo consent,Do not allow Mails\na@a.example,no,no,no,Do Not Allow';
  expect((await read(list, 'Hi')).readers).toEqual(['a@a.example Hi']);
});

it('reports a contact without an address', async () => {
  expect((await read('name,email\nAda,a@a.example\nBob,', 'Hi')).errors).toEqual([
    { line: 3, reason: 'the row has no e-mail address' },
  ]);
});

it('uses the default for a missing column, with a warning', async () => {
  expect(await read('a@a.example', '{{name|reader}}')).toMatchObject({
    readers: ['a@a.example reader'],
    warnings: [expect.stringContaining('no column "name"')],
  });
});

const namedInBytes = (name: string) => Buffer.from(`email;first name\na@a.example;${name}`, 'latin1');

it('reads Western text in Windows-1252, with a warning', async () => {
  expect(await read(namedInBytes('Jürgen O\x92Größe'))).toMatchObject({
    readers: ['a@a.example Jürgen O’Größe'],
    warnings: [expect.stringContaining('windows-1252')],
  });
});

it.each([
  ['Mac OS', 'J\x9frgen'],
  ['DOS', 'J\x94rg'],
  ['Polish', 'Ma\xb3gorzata'],
  ['Cyrillic', '\xc8\xe2\xe0\xed'],
])('does not take %s text for Windows-1252', async (_, name) => {
  await expect(read(namedInBytes(name))).rejects.toThrow('give its encoding');
});
