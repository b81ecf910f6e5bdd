import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { until } from '@trunkline/test-support';
import { TestCli } from '../in-process.js';

const dir = mkdtempSync(join(tmpdir(), 'trunkline-produce-'));
let broker: EmbeddedBroker;
const cli = new TestCli(() => broker.bootstrap);
let topic = '';
let topics = 0;

beforeAll(async () => {
  broker = await EmbeddedBroker.start({ memory: true, listeners: 'PLAINTEXT://127.0.0.1:0' });
});
beforeEach(async () => {
  topic = `orders-${++topics}`;
  await cli.output('topics', 'create', topic, '-p', '1');
});
afterAll(async () => {
  await broker.close();
  rmSync(dir, { recursive: true, force: true });
});

function produceFile(content: string | Uint8Array, flags: string[] = [], name = 'input.txt') {
  writeFileSync(join(dir, name), content);
  return cli.run(['produce', topic, '-f', join(dir, name), ...flags]);
}
const stored = async () => ((await cli.json('consume', topic, '-n', '0')) as { value: string }[]).map((m) => m.value);
const utf16 = (text: string) => Buffer.from(`\ufeff${text}`, 'utf16le');
const LINES = ['{"city":"Besançon"}', '{"city":"Malmö\u2028Skåne"}'];

describe('produce from a file', () => {
  it.each([
    ['a Unix editor', `${LINES.join('\n')}\n`],
    ['Notepad, with a BOM', `\ufeff${LINES.join('\r\n')}`],
    ['PowerShell 5', utf16(`${LINES.join('\r\n')}\r\n`)],
    ['UTF-16BE', utf16(LINES.join('\n')).swap16()],
    ['classic Mac OS', LINES.join('\r')],
    ['cat of two files with a BOM', `\ufeff${LINES.join('\r\n\ufeff')}`],
    ['an editor that indents blank lines', `\n${LINES.join('\n  \n')}\n\t\n`],
  ])('reads lines saved by %s', async (_, content) => {
    expect(await produceFile(content)).toMatchObject({ code: 0, stderr: '' });
    expect(await stored()).toEqual(LINES);
  });

  it('sends nothing from a Windows-1252 file until --encoding names it', async () => {
    const content = Buffer.from('first\r\n\x80 5 for a caf\xe9\r\n', 'latin1');
    const { code, stderr } = await produceFile(content);
    expect([code, stderr]).toEqual([
      1,
      expect.stringMatching(/line 2.*--encoding, such as windows-1252.*\nNo messages were sent/),
    ]);
    expect((await produceFile(content, ['--encoding', 'klingon'])).code).toBe(2);
    expect(await stored()).toEqual([]);
    await produceFile(content, ['--encoding', 'windows-1252']);
    expect(await stored()).toEqual(['first', '€ 5 for a café']);
  });

  it.each([
    ['{\r\n  "id": 9007199254740993,\r\n  "a b": " , "\r\n}\r\n', 'json', ['{"id":9007199254740993,"a b":" , "}']],
    ['{"id": 1,\n "tags": []}\n{\n "id": 2\n}', 'json', ['{"id":1,"tags":[]}', '{"id":2}']],
    ['[\n {"q": "\\"]"},\n [1, 2],\n "x", 1.50\n]\n', 'json-array', ['{"q":"\\"]"}', '[1,2]', '"x"', '1.50']],
  ])('names the option for the multi-line JSON %j', async (content, input, values) => {
    const rejected = await produceFile(content);
    expect(rejected).toMatchObject({ code: 1, stderr: expect.stringContaining(`use --input ${input} `) });
    expect(await produceFile(utf16(content), ['--input', input])).toMatchObject({ code: 0, stderr: '' });
    expect(await stored()).toEqual(values);
  });

  it.each([
    ['[\n {"id": 1},\n {"id": 2},\n]', 'line 4: not valid JSON: trailing comma before ]'],
    ['[\n {"id": 1}\n {"id": 2}\n]', 'line 3: not valid JSON: expected "," or "]", found {'],
    ['[\n {"id": 1},\n {"id": 2', 'line 3: not valid JSON: unexpected end of input'],
    ['[1,\n "open]', 'line 2: not valid JSON: unterminated or invalid string'],
    ['{"id": 1}', 'line 1: expected a JSON array'],
  ])('sends nothing from the invalid array %j', async (content, message) => {
    const result = await produceFile(content, ['--input', 'json-array']);
    expect(result).toMatchObject({ code: 1, stderr: expect.stringContaining(message) });
    expect(await stored()).toEqual([]);
  });

  it.each([
    [['[INFO] started', '  ', '{not json'], [], ''],
    [['{"id":', '{"id":2}', '{"id":3}'], [], 'line 1: not valid JSON, sent as text'],
    [['[{"id":1},{"id":2}]'], [], '--input json-array sends one message per element'],
    [['{', '}'], ['--input', 'lines'], ''],
  ])('still sends the lines %j as they are', async (lines, flags, warning) => {
    const { code, stderr } = await produceFile(lines.join('\n'), flags);
    expect([code, stderr]).toEqual([0, warning === '' ? '' : expect.stringContaining(warning)]);
    expect(await stored()).toEqual(lines);
  });

  it('keeps the bytes of --whole unless the input is known to be text', async () => {
    const binary = await produceFile(Buffer.from('fffe000d0a', 'hex'), ['--whole']);
    expect(binary.stderr).toContain('byte order mark');
    await produceFile(utf16('{"é":1}'), ['--whole'], 'order.json');
    expect(await stored()).toEqual(['base64://4ADQo=', '{"é":1}']);
  });

  it('skips a line of spaces between lines with keys', async () => {
    expect(await produceFile('a:1\r\n  \r\nb:2', ['-K', ':'])).toMatchObject({ code: 0, stderr: '' });
    expect(await stored()).toEqual(['1', '2']);
  });

  it('reports a missing or empty file', async () => {
    expect((await cli.run(['produce', topic, '-f', join(dir, 'none')])).stderr).toContain('none: no such file');
    expect((await produceFile('\ufeff')).stderr).toContain('contains no messages');
  });
});

describe('produce from standard input', () => {
  it('sends each line without waiting for the end of the input', async () => {
    const stdin = new PassThrough();
    const command = cli.start(['produce', topic], { stdin });
    stdin.write('\ufeff{"id":1}\r\n');
    await until('the first line is acknowledged', () => command.stdout() === '0/0\n');
    stdin.end();
    expect([(await command.result).code, await stored()]).toEqual([0, ['{"id":1}']]);
  });

  it('says how much was sent before an invalid line', async () => {
    const { code, stderr } = await cli.run(['produce', topic, '-K', ':'], { stdin: 'a:1\nb:2\nthree\nd:4\n' });
    expect(code).toBe(1);
    expect(stderr).toMatch(/line 3: .*no key.*\n2 messages were sent; nothing after standard input, line 2 was sent/);
    expect(await stored()).toEqual(['1', '2']);
  });

  it('fails if its standard output is closed', async () => {
    const stdin = new PassThrough();
    stdin.write('one\n');
    const result = await cli.run(['produce', topic], { stdin, closeAfterWrites: 0 });
    stdin.end();
    expect(result).toMatchObject({ code: 1, stderr: expect.stringContaining('interrupted: 1 message was') });
  });
});

it('names the message that the broker rejects', async () => {
  await cli.output('topics', 'alter', topic, '--set', 'max.message.bytes=200');
  const { code, stderr } = await produceFile('x'.repeat(500));
  expect([code, stderr]).toEqual([1, expect.stringMatching(/input.txt, line 1: .*MESSAGE_TOO_LARGE/)]);
});

it('keeps a header that is given twice', async () => {
  await cli.output('produce', topic, 'a', '-H', 'via=1', '-H', 'via=2');
  expect(await cli.output('consume', topic, '--format', '%h')).toBe('via=1,via=2');
});

it('sets the content-type header only when asked', async () => {
  await cli.output('produce', topic, 'a', '--content-type', 'text/plain', '-H', 'source=shell');
  await cli.output('produce', topic, 'b');
  expect(await cli.output('consume', topic, '--format', '%s %h\\n')).toBe(
    'a source=shell,content-type=text/plain\nb \n',
  );
  expect((await cli.run(['produce', topic, 'c', '--content-type', 'a/b', '-H', 'content-type=c/d'])).code).toBe(2);
});
