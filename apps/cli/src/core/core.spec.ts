import { describe, expect, it } from '@jest/globals';
import { parseContexts } from './context-file.js';
import { Fault, UsageFault, lastWords } from './fault.js';
import { prettyJson } from './json.js';
import { payloadText } from './payload.js';
import { Printer, type Sink } from './printer.js';
import { plainText, tableText } from './table.js';
import { chooseTarget } from './target.js';
import { parseDuration, parsePlace, showDuration } from './time.js';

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
  ])('%s ms are shown as %s', (durationMs, text) => expect(showDuration(durationMs)).toBe(text));

  it.each([
    ['earliest', 'earliest'],
    ['42', { offset: 42 }],
    ['15m', { timestampMs: 100_000 }],
    ['1970-01-01T00:00:01Z', { timestampMs: 1_000 }],
    ['1970-13-01', undefined],
    ['yesterday', undefined],
  ])('%s is a place', (text, place) => expect(parsePlace(text, 1_000_000)).toEqual(place));
});

describe('tables', () => {
  const view = {
    head: ['topic', 'messages'],
    rows: [
      ['orders', 7],
      ['a\u001b[2J', undefined],
    ],
  };

  it('have columns, numbers to the right, and nothing that a terminal would obey', () => {
    expect(tableText(view).split('\n')).toEqual([
      'TOPIC       MESSAGES',
      'orders             7',
      'a\\u001b[2J         -',
    ]);
  });

  it('say so when there is nothing', () => expect(tableText({ ...view, rows: [] })).toBe('none'));

  it('keep line ends only where they are meant', () => {
    expect([plainText('a\nb'), plainText('a\nb', true)]).toEqual(['a\\u000ab', 'a\nb']);
  });
});

describe('payloads', () => {
  it('are text, or base64 that says so, or nothing', () => {
    expect([Buffer.from('é'), Uint8Array.of(255), null].map(payloadText)).toEqual(['é', 'base64:/w==', null]);
  });

  it('are laid out when they are JSON', () => {
    expect(['{"a":1}', 'a'].map(prettyJson)).toEqual(['{\n  "a": 1\n}', 'a']);
  });
});

describe('the printer', () => {
  const printed = (isJson: boolean, isTTY: boolean, environment = {}): string => {
    let text = '';
    const stdout: Sink = { isTTY, write: (more) => (text += String(more)) };
    const printer = new Printer({ stdout, stderr: stdout, isJson, environment });
    printer.result([{ a: 1 }], () => ({ head: ['a'], rows: [[1]] }));
    return text;
  };

  it('gives programs one JSON value in a line', () => expect(printed(true, true)).toBe('[{"a":1}]\n'));
  it('has colour on a terminal only', () => {
    expect(printed(false, true)).toContain('\u001b[1m');
    expect(printed(false, false)).toBe('A\n1\n');
    expect(printed(false, true, { NO_COLOR: '1' })).toBe('A\n1\n');
  });
});

describe('which brokers', () => {
  const file = { current: 'home', contexts: { home: { brokers: ['h:1'] }, away: { brokers: ['a:1'] } } };
  const environment = { TRUNKLINE_BROKERS: 'e:1, e:2' };
  it.each([
    ['what is typed', { brokers: 'x:1' }, environment, ['x:1']],
    ['a context that is typed', { context: 'away' }, environment, ['a:1']],
    ['the environment', {}, environment, ['e:1', 'e:2']],
    ['the current context', {}, {}, ['h:1']],
  ])('%s', (_what, choice, given, brokers) => expect(chooseTarget(choice, given, file).brokers).toEqual(brokers));

  it('and the local one at last', () => {
    expect(chooseTarget({}, {}, { contexts: {} }).brokers).toEqual(['127.0.0.1:9092']);
    expect(() => chooseTarget({ context: 'toString' }, {}, file)).toThrow(
      'there is no context toString (known: home, away)',
    );
  });

  it.each([
    ['{', 'config.json, line 1, column 2: not valid JSON'],
    ['[]', 'it has no "contexts"'],
    ['{"contexts":{"a":{"brokers":[]}}}', 'context a: "brokers" is not a list of host:port'],
    ['{"contexts":{"a":{"brokers":["b"],"sasl":{"username":"u"}}}}', 'context a: "sasl" lacks username or password'],
  ])('a file that says %s is refused', (text, said) => expect(() => parseContexts(text, 'config.json')).toThrow(said));
});

describe('last words', () => {
  const failed = Object.assign(new Error('[GROUP_ID_NOT_FOUND] group g: the broker refused'), {
    name: 'KafkaError',
    code: 'GROUP_ID_NOT_FOUND',
  });
  it.each([
    ['no', new Fault('no'), 1],
    ['say what', new UsageFault('say what'), 2],
    ['group g: it is not there; "trunkline groups list" shows what is (GROUP_ID_NOT_FOUND)', failed, 1],
  ])('%s', (text, reason, exitCode) => expect(lastWords(reason)).toEqual({ text, exitCode }));

  it('tell a defect apart', () => expect(lastWords(new TypeError('x')).exitCode).toBe(70));
});
