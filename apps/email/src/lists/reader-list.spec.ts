import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from '@jest/globals';
import { InvalidList } from './list-layout.js';
import { personalize } from './placeholders.js';
import { ReaderList } from './reader-list.js';

const dir = mkdtempSync(join(tmpdir(), 'trunkline-lists-'));
afterAll(() => rmSync(dir, { recursive: true }));

async function read(content: string | Buffer, text = '{{first_name}}', encoding?: string) {
  writeFileSync(join(dir, 'list.csv'), content);
  const list = new ReaderList(join(dir, 'list.csv'), { subject: 'News', text }, encoding);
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
  const { readers, errors } = await read(LIST.replace('Š', '\ufffd') + rows.join('\n'));
  expect(readers).toEqual(['b@a.example Bob "B"', 'c@a.example Cy', 'd@a.example Di']);
  expect(errors.map(({ line, reason }) => `${line} ${reason}`)).toEqual(
    [/^2 .*damaged/, /^5 a quote/, /^8 "ed" is not/, /^9 "first_name" is empty/, /^10 .*3 fields/].map((pattern) =>
      expect.stringMatching(pattern),
    ),
  );
});

it.each([
  ['a byte in another encoding', 'b@müller.example', /line 20002: not valid UTF-8.* the field "encoding"/],
  ['a NUL character', 'b@a.example\0', /line 20002: not a text file/],
  ['a line over the limit', 'x'.repeat(100_001), /line 20002: the line is longer than 100000 characters/],
])('rejects a list with %s before its first reader', async (_, row, message) => {
  writeFileSync(join(dir, 'list.csv'), `email\n${'a@a.example\n'.repeat(20_000)}${row}`, 'latin1');
  const first = new ReaderList(join(dir, 'list.csv'), { subject: 'News', text: 'Hi' })[Symbol.asyncIterator]().next();
  await expect(first).rejects.toThrow(InvalidList);
  await expect(first).rejects.toThrow(message);
});

it('does not end a row at a Unicode line separator', async () => {
  expect(await read('email,note\na@a.example,x\u2028y', 'Hi')).toMatchObject({ accepted: 1, rejected: 0 });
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
  ['CLEAN_TIME', '', '2024-03-23 17:30:05'],
  ['Cleaned', 'no', 'yes'],
  ['Bounced', 'no', 'yes'],
  ['Hard bounce', 'FALSE', 'TRUE'],
  ['bounced_at', '', '2024-01-02'],
  ['Bounced email', 'Not bounced', 'yes'],
  ['Bounce type', 'soft', 'hard'],
  ['Bounce', 'delivered', 'yes'],
  ['Hard bounces', '0', '1'],
  ['Email hard bounce reason', '', 'UNKNOWN_USER'],
  ['Spam complaint', '0', '1'],
  ['Status', 'soft bounce', 'Hard bounce'],
  ['Status', 'delivered', '5.1.1'],
  ['Consent', 'granted', 'denied'],
  ['Email Marketing Consent', 'given', 'withdrawn'],
  ['Consent given', 'yes', 'no'],
  ['Consent (yes/no)', 'Yes', 'No'],
  ['Consent status', 'Granted', 'Not granted'],
  ['Marketing permission', 'TRUE', 'FALSE'],
  ['hasPermissionToEmail', '1', '0'],
  ['Newsletter signup', 'Y', 'N'],
  ['Wants newsletter', 'yes', 'no'],
  ['Mailing list', 'x', 'no'],
  ['Would you like to join the Acme mailing list?', 'Yes please', 'No thanks'],
  ['I agree to receive e-mails from Acme', 'I agree', 'I do not agree'],
  ['Einwilligung', 'ja', 'widerrufen'],
  ['Marketing', 'yes', 'declined'],
  ['Tags', 'vip', 'consent withdrawn'],
  ['Consent withdrawn', 'no', 'yes'],
  ['consent_revoked_at', '', '2024-01-02'],
  ['No newsletter', 'FALSE', 'TRUE'],
  ['NoMarketing', '0', '1'],
  ["I don't want the newsletter", '', 'x'],
  ['Removed from mailing list', 'N', 'Y'],
  ['Newsletter opt-out', 'no', 'yes'],
  ['Consent not withdrawn', 'yes', 'no'],
  ['Not opted out', 'TRUE', 'FALSE'],
  ['Acme newsletter consent withdrawn', 'no', 'yes'],
  ['Consent expired', 'no', 'yes'],
  ['Objects to marketing', 'no', 'yes'],
  ['Can we email you?', 'yes', 'no'],
  ['OK to contact', 'yes', 'no'],
  ['I agree to receive e-mails and can withdraw at any time', 'yes', 'no'],
  ['I want the newsletter (you may unsubscribe with its link)', 'yes', 'no'],
  ['Newsletter (on/off)', 'on', 'off'],
  ['Consent (granted/denied)', 'granted', 'denied'],
  ['Consent withdrawn or given', 'given', 'withdrawn'],
  ['Consent (1=yes / 0=no)', '1', '0'],
  ['Opt in/out', 'In', 'Out'],
  ['I agree to be sent marketing e-mails', 'yes', 'no'],
  ['Click here to join our mailing list', 'yes', 'no'],
  ['I agree to receive e-mails from Acme and its partners', 'yes', 'no'],
  ['Tick if you prefer not to receive marketing e-mails', '', 'x'],
  ['I agree to receive e-mails (see the privacy policy)', 'yes', 'no'],
  ['I give my address in order to receive the newsletter', 'yes', 'no'],
  ['Send me e-mails', 'yes', 'no'],
  ['Email updates', 'yes', 'no'],
  ['Can we contact you?', 'yes', 'no'],
  ['Consent', 'Yes (no SMS)', 'No (2024-05-01)'],
  ['Consent', '2024-05-01T10:00:00+02:00', 'No - do not email'],
  ['Consent', '5 March 2024 10:00 AM', 'withdrawn 2024'],
  ['Consent withdrawal reason', '', 'not interested'],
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

it.each([
  ['Consent', 'granted', 'pending'],
  ['Wants newsletter', 'yes', ''],
  ['Photo consent', 'yes', 'no'],
  ["Don't miss out - join our newsletter", '', 'no'],
  ['Newsletter consent - untick to stop', '', 'no'],
  ['Newsletter consent - untick to stop', '', 'yes'],
  ['Photo consent withdrawn', 'no', 'yes'],
  ['E-mail and SMS consent', 'yes', 'no'],
  ['Status', 'active', 'withdrawn'],
  ['Status', '250', '550'],
  ['Consent', '2024-01-02', 'cancelled 2024-01-02'],
  ['Consent', 'yes', "I don't mind"],
  ['Consent', 'yes', 'Yes - withdrawn 2024'],
  ['Wants newsletter', 'yes', 'Yes please - unsubscribe at any time'],
  ['Consent withdrawn', 'no', 'not withdrawn'],
  ['Consent withdrawn', 'no', 'granted'],
  ['Marketing cookies consent', 'yes', 'no'],
  ['Postal marketing consent', 'yes', 'no'],
  ['Third party marketing consent', 'yes', 'no'],
  ['Consent to share my email address with other attendees', 'yes', 'no'],
  ['Consent to use photos in marketing', 'yes', 'no'],
  ['Receive invoices by email', 'yes', 'no'],
  ['Wants printed newsletter', 'yes', 'no'],
  ['accept_all_email', 'true', 'false'],
  ['I agree to receive e-mails sent by Acme', 'yes', 'no'],
  ['Keep me updated', 'yes', 'no'],
  ['Receive promotions', 'yes', 'no'],
  ['Subscription cancelled', 'no', 'yes'],
  ['No contact', 'no', 'yes'],
])('keeps a reader with a warning if the column %s has %j and %j', async (name, clear, doubtful) => {
  expect(await read(`email,${name}\na@a.example,${clear}\nb@a.example,${doubtful}`, 'Hi')).toMatchObject({
    accepted: 2,
    warnings: [expect.stringMatching(`^line 3: "${doubtful}" in the column "${name}".*rows like it: 1`)],
  });
});

it.each([
  ['SMS consent', 'denied'],
  ['Permission to call', 'no'],
  ['Consent ID', '0'],
  ['Email Marketing Consent Timestamp', ''],
  ['OPTIN_IP', ''],
  ['Consent source', 'web form'],
  ['Newsletter no.', '12'],
  ['Opened last newsletter', 'no'],
  ['Newsletter not opened', 'yes'],
  ['No. emails', '3'],
  ['Marketing likelihood', '0'],
  ['Subscription amount', '499'],
  ['Subscription version', '5.1.1'],
  ['Notes', 'No consent needed'],
])('neither leaves out a reader nor warns if the column %s has %j', async (name, value) => {
  expect(await read(`email,${name}\na@a.example,${value}`, 'Hi')).toMatchObject({ accepted: 1, warnings: [] });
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

it('takes neither a soft bounce nor a cleaned name for such a mark', async () => {
  const list = 'email,Soft bounced,Soft bounce,Bounce rate,Cleaned name,Complaint\na@a.example,yes,yes,0.4,Ada,late';
  expect((await read(list, 'Hi')).readers).toEqual(['a@a.example Hi']);
});

it.each(['Email,Name', 'E-mail 1 - Value,Name', 'Work e-mail,Name', 'Name;Email'])(
  'names the readers above the header %s as left out',
  async (header) => {
    const row = header.includes(';') ? 'Cy;c@a.example' : 'c@a.example,Cy';
    const reason = 'the row is above the header in line 4; move it below';
    expect(await read(`Readers\na@a.example,Ada\nb@a.example,Bo\n${header}\n${row}`, '{{name}}')).toMatchObject({
      readers: ['c@a.example Cy'],
      rejected: 2,
      errors: [2, 3].map((line) => ({ line, reason })),
    });
  },
);

it('follows an opt-out in a row above the header', async () => {
  const list = 'a@a.example,unsubscribed\nemail,status\na@a.example,\nb@a.example,';
  expect(await read(list, 'Hi')).toMatchObject({ readers: ['b@a.example Hi'], unsubscribed: 2, rejected: 0 });
});

it.each([
  ['First Name,Last Name,E-mail 1 - Value\nVoice,Mail,\nAda,L,a@a.example\nBob,M,b@a.example', 2],
  ['First Name,Last Name,E-mail 1 - Value\nAda,L,a@a.example\nVoice,Mail,\nBob,M,b@a.example', 3],
  ['First Name,Last Name,E-mail 1 - Value\nVoice,Mail\nAda,L,a@a.example\nBob,M,b@a.example', 2],
  ['Vorname;Name;Kontakt\nAda;L;a@a.example\nBob;M;b@a.example\nMail;Mail;', 4],
  ['Ada,L,a@a.example\nVoice,Mail,\nBob,M,b@a.example', 2],
  ['Ada,a@a.example\nCy,no e-mail\nBob,b@a.example', 2],
  ['Ada,a@a.example\nCy,cy(at)gmail.com\nBob,b@a.example', 2],
])('takes no contact in %j for the header', async (list, line) => {
  expect(await read(list, 'Hi')).toMatchObject({ readers: ['a@a.example Hi', 'b@a.example Hi'], errors: [{ line }] });
});

it.each(['', 'Exported,2024-01-02\n'])('mails no other column if the column "email" is empty', async (title) => {
  await expect(read(`${title}owner,email\no@a.example,`, 'Hi')).rejects.toThrow('no valid row');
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

it('guesses no encoding for a Czech list, whose bytes are also valid Windows-1252', async () => {
  const list = Buffer.from('email;first name\na@a.example;Ji\xf8\xed', 'latin1');
  await expect(read(list)).rejects.toThrow('name its encoding');
  expect((await read(list, undefined, 'windows-1250')).readers).toEqual(['a@a.example Jiří']);
});

it.each(['{{name}', '{name}', '{name}}', 'name}}', '{{ Name | reader }', '{{name, welcome', '{email}'])(
  'rejects the mistyped field %s',
  async (text) => {
    await expect(read('email,name\na@a.example,Ada', `{{name}}: ${text}`)).rejects.toThrow(
      /is not a field; write \{\{/,
    );
  },
);

it.each(['{{nmae}', '{frist name}', 'Dear nmae}}'])('warns that %s is sent as written', async (text) => {
  expect(await read('email,name\na@a.example,Ada', text)).toMatchObject({
    readers: [`a@a.example ${text}`],
    warnings: [expect.stringContaining('is sent as written')],
  });
});

it('takes braces around other text for no field', async () => {
  const text = 'Post {"name": {"first": 1}} or {}.';
  expect(await read('email,name\na@a.example,Ada', text)).toMatchObject({ accepted: 1, warnings: [] });
});

it.each([
  ['xlsx', 'PK\x03\x04\x14\0'],
  ['xls', '\xd0\xcf\x11\xe0\xa1\xb1'],
])('advises saving an %s workbook as CSV', async (_, start) => {
  await expect(read(Buffer.from(start, 'latin1'))).rejects.toThrow(/^the list is a workbook.*as CSV$/);
});
