import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { UnsubscribeLinks } from '../recipients/unsubscribe-links.js';
import { EmailComposer } from './email-composer.js';
import { Templates } from './templates.js';

let folder: string;
beforeEach(() => void (folder = mkdtempSync(join(tmpdir(), 'trunkline-templates-'))));
afterEach(() => rmSync(folder, { recursive: true }));

function templates(files: Record<string, string | Uint8Array>): Templates {
  for (const [name, content] of Object.entries({ 'a.html': '', ...files })) writeFileSync(join(folder, name), content);
  return new Templates(folder);
}

describe('template files', () => {
  it.each<[string, (text: string) => Uint8Array]>([
    ['Notepad, UTF-8 with BOM', (text) => Buffer.from(`\ufeff${text.replaceAll('\n', '\r\n')}`)],
    ['PowerShell redirection', (text) => Buffer.from(`\ufeff${text.replaceAll('\n', '\r\n')}`, 'utf16le')],
    ['Notepad, UTF-16 BE', (text) => Buffer.from(`\ufeff${text}`, 'utf16le').swap16()],
    ['an editor that uses CR', (text) => Buffer.from(text.replaceAll('\n', '\r'))],
  ])('are read as saved by %s', (_name, save) => {
    const files = {
      'a.txt': save('Subject: Grüße <%= it.id %>\n\nDear <%= it.name %>,\nbye\n'),
      'a.html': save("<% layout('./layout.html') %>\n<p><%= it.name %> €</p>"),
      'layout.html': save('<body><%~ it.body %></body>'),
    };
    expect(templates(files).render('a', { id: 7, name: 'A&B' })).toEqual({
      subject: 'Grüße 7',
      text: 'Dear A&B,\nbye\n',
      html: '<body><p>A&amp;B €</p></body>',
    });
  });

  it('are rejected with the line and the encoding when saved as ANSI', () => {
    expect(() => templates({ 'a.txt': Buffer.from('Subject: Hi\r\n\r\nGrüße', 'latin1') })).toThrow(
      /a\.txt is invalid: line 3: not valid UTF-8; save the file as UTF-8/,
    );
  });

  it('may share their folder with other files', () => {
    const binary = Uint8Array.of(0, 0, 0, 1, 0xff);
    const files = { 'a.txt': 'Subject: Hi', '.DS_Store': binary, '._a.txt': binary, 'logo.png': binary };
    expect(templates(files).render('a', {}).subject).toBe('Hi');
  });
});

describe('a layout', () => {
  const files = { 'a.txt': 'Subject: Hi', 'a.html': "<% layout('./layout.html') %>Hello" };

  it.each(['', '\ufeff\r\n'])('is rejected at startup if it is %j', (layout) => {
    expect(() => templates({ ...files, 'layout.html': layout }).check('a', {})).toThrow(
      'layout.html is invalid: the layout is empty',
    );
  });

  it('may include an empty partial', () => {
    const layout = { 'layout.html': "<%~ it.body %><%~ include('./footer.html', it) %>", 'footer.html': '' };
    expect(templates({ ...files, ...layout }).render('a', {}).html).toBe('Hello');
  });
});

describe('the subject', () => {
  it.each([
    'Subject: Order <%= it.id %>\nBody',
    'Subject: Order <%= it.id %>\n\n\nBody',
    '\nsubject:Order <%= it.id %> \nBody',
    'Subject: Order <%=\n  it.id\n%>\nBody',
    '<% const id = it.id %>\nSubject: Order <%= id %>\nBody',
    '<% if (it.id) { %>\nSubject: Order <%= it.id %>\n<% } else { %>\nSubject: Order\n<% } %>\nBody',
  ])('ends with its line in %j', (source) => {
    expect(templates({ 'a.txt': source }).render('a', { id: 7 })).toMatchObject({ subject: 'Order 7', text: 'Body' });
  });

  it.each([
    ['New\u2028bells', 'New\u2028bells'],
    ['New\r\nBcc: eve@example.com', 'New Bcc: eve@example.com'],
  ])('holds all of the value %j on one line', (value, subject) => {
    const rendered = templates({ 'a.txt': 'Subject: <%= it.value %>\nBody\nSubject: quoted' }).render('a', { value });
    expect(rendered).toMatchObject({ subject, text: 'Body\nSubject: quoted' });
  });

  it('is required', () => {
    expect(() => templates({ 'a.txt': 'Hello\nSubject: Hi' }).render('a', {})).toThrow(
      'does not begin with "Subject: "',
    );
  });
});

describe('an undefined variable', () => {
  const composer = (text: string): EmailComposer =>
    new EmailComposer(
      templates({ 'order-confirmation.txt': `Subject: Hi\n${text}`, 'order-confirmation.html': '' }),
      new UnsubscribeLinks('https://mail.example.com', { value: 'secret' }),
    );

  it('is named with the file that prints it', () => {
    const files = { 'a.txt': 'Subject: Hi', 'a.html': "<% layout('./layout.html') %>", 'layout.html': '<%~ it.bdy %>' };
    expect(() => templates(files).render('a', {})).toThrow('layout.html is invalid: it.bdy is undefined');
  });

  it('may be tested for and given a default', () => {
    const source = "Subject: Hi\n<% if (it.x) { %>x<% } %><%= it.x ?? 'none'; %>";
    expect(templates({ 'a.txt': source }).render('a', {}).text).toBe('none');
  });

  it.each([
    ['Dear <%= it.nmae %>,', 'it.nmae is undefined'],
    ['<% for (const line of it.lines) { %><%= line.prodct %><% } %>', 'line.prodct is undefined'],
    ['Dear <%= customer %>,', 'customer is not defined'],
  ])('in %j stops the service from starting', (text, message) => {
    expect(() => composer(text)).toThrow(`order-confirmation.txt is invalid: ${message}`);
  });

  it('does not stop the start if only the sample data lacks it', () => {
    expect(() => composer('<%= it.lines[1].product %>')).not.toThrow();
  });
});
