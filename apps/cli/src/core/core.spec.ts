import { describe, expect, it } from '@jest/globals';
import { KafkaError } from '@trunkline/kafka-client';
import { parseContexts } from './context-file.js';
import { CliError, UsageError, describeFailure } from './errors.js';
import { prettyJson } from './json.js';
import { payloadText } from './payload.js';
import { Printer, type Sink } from './printer.js';
import { escapeControls, formatTable } from './table.js';
import { chooseTarget } from './target.js';
import { parseDuration, parsePosition, formatDuration } from './time.js';

describe('times', () => {
  it.each([
    ['500ms', 500],
    ['30s', 30_000],
    ['1.5h', 5_400_000],
    ['7d', 604_800_000],
    ['30', undefined],
    ['-1s', undefined],
    ['1w', undefined],
    ['', undefined],
  ])('%s is %s ms', (text, durationMs) => expect(parseDuration(text)).toBe(durationMs));

  it.each([
    [120, '120ms'],
    [45_000, '45s'],
    [183_845_000, '2d 3h'],
    [3_600_000, '1h'],
  ])('formats %s ms as %s', (durationMs, text) => expect(formatDuration(durationMs)).toBe(text));

  it.each([
    ['earliest', 'earliest'],
    ['42', { offset: 42 }],
    ['15m', { timestampMs: 100_000 }],
    ['1970-01-01T00:00:01Z', { timestampMs: 1_000 }],
    ['1970-13-01', undefined],
    ['yesterday', undefined],
  ])('parses the position %s', (text, position) => expect(parsePosition(text, 1_000_000)).toEqual(position));
});

describe('tables', () => {
  const view = {
    head: ['topic', 'messages'],
    rows: [
      ['orders', 7],
      ['a\u001b[2J', undefined],
    ],
  };

  it('align columns, right-align numbers and escape control characters', () => {
    expect(formatTable(view).split('\n')).toEqual([
      'TOPIC       MESSAGES',
      'orders             7',
      'a\\u001b[2J         -',
    ]);
  });

  it('print "none" when there are no rows', () => expect(formatTable({ ...view, rows: [] })).toBe('none'));

  it('keep line breaks only on request', () => {
    expect([escapeControls('a\nb'), escapeControls('a\nb', true)]).toEqual(['a\\u000ab', 'a\nb']);
  });
});

describe('payloads', () => {
  it('are shown as text, as prefixed base64 or as null', () => {
    expect([Buffer.from('é'), Uint8Array.of(255), null].map(payloadText)).toEqual(['é', 'base64:/w==', null]);
  });

  it('are indented if they are JSON', () => {
    expect(['{"a":1}', 'a'].map((text) => prettyJson(text))).toEqual(['{\n  "a": 1\n}', 'a']);
  });
});

describe('Printer', () => {
  const printed = (isJson: boolean, isTTY: boolean, environment = {}): string => {
    let text = '';
    const stdout: Sink = { isTTY, write: (more) => (text += String(more)) };
    const printer = new Printer({ stdout, stderr: stdout, isJson, environment });
    printer.result([{ a: 1 }], () => ({ head: ['a'], rows: [[1]] }));
    return text;
  };

  it('prints JSON on one line', () => expect(printed(true, true)).toBe('[{"a":1}]\n'));
  it('uses colour only on a terminal', () => {
    expect(printed(false, true)).toContain('\u001b[1m');
    expect(printed(false, false)).toBe('A\n1\n');
    expect(printed(false, true, { NO_COLOR: '1' })).toBe('A\n1\n');
  });
});

describe('broker selection', () => {
  const file = { current: 'home', contexts: { home: { brokers: ['h:1'] }, away: { brokers: ['a:1'] } } };
  const environment = { TRUNKLINE_BROKERS: 'e:1, e:2' };
  it.each([
    ['prefers --brokers', { brokers: 'x:1' }, environment, ['x:1']],
    ['prefers --context to the environment', { context: 'away' }, environment, ['a:1']],
    ['prefers the environment to the current context', {}, environment, ['e:1', 'e:2']],
    ['uses the current context', {}, {}, ['h:1']],
  ])('%s', (_what, choice, variables, brokers) =>
    expect(chooseTarget(choice, variables, file).brokers).toEqual(brokers),
  );

  it('falls back to the local broker, and rejects an unknown context', () => {
    expect(chooseTarget({}, {}, { contexts: {} }).brokers).toEqual(['127.0.0.1:9092']);
    expect(() => chooseTarget({ context: 'toString' }, {}, file)).toThrow(
      'context toString does not exist (known: home, away)',
    );
  });

  it.each([
    ['{', 'config.json, line 1, column 2: not valid JSON'],
    ['[]', 'the "contexts" object is missing'],
    ['{"contexts":{"a":{"brokers":[]}}}', 'context a: "brokers" must be a non-empty list of host:port'],
    [
      '{"contexts":{"a":{"brokers":["b"],"sasl":{"username":"u"}}}}',
      'context a: "sasl" requires a username and a password',
    ],
  ])('rejects the context file %s', (text, message) =>
    expect(() => parseContexts(text, 'config.json')).toThrow(message),
  );
});

describe('describeFailure', () => {
  // The client's own error, because the explanation replaces part of its text. 69 is GROUP_ID_NOT_FOUND.
  const failed = KafkaError.ofCode(69, 'group g')!;
  it.each([
    ['no', new CliError('no'), 1],
    ['bad usage', new UsageError('bad usage'), 2],
    ['group g: not found; "trunkline groups list" shows the existing groups (GROUP_ID_NOT_FOUND)', failed, 1],
  ])('%s', (text, reason, exitCode) => expect(describeFailure(reason)).toEqual({ text, exitCode }));

  it('gives an internal error its own exit code', () => expect(describeFailure(new TypeError('x')).exitCode).toBe(70));
});
