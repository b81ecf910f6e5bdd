import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, it } from '@jest/globals';
import { SimRandom, apacheKafkaJars, describeUnless, whyLeftOut } from '@trunkline/test-support';
import { parseMappingRules } from '../../../libs/broker/src/security/tls/principal-mapping.js';
import { certificateSubject } from '../../../libs/platform/src/security/certificate-subject.js';

const jars = apacheKafkaJars();
const skipReason =
  jars === undefined
    ? 'the Apache Kafka jars are missing: run npm run kafka:jars'
    : whyLeftOut('Apache Kafka', '4.3.1');
const random = new SimRandom(Number(process.env['SEED'] ?? 1));
const pick = <T>(items: readonly T[]): T => items[random.below(items.length)]!;
const several = <T>(max: number, create: () => T): T[] => Array.from({ length: 1 + random.below(max) }, create);
const hex = (text: string): string => Buffer.from(text).toString('hex');

function javaResults(lines: readonly string[]): string[] {
  const program = join(import.meta.dirname, 'security', 'Principals.java');
  const output = execFileSync('java', ['-cp', `${jars}/*`, program], { input: lines.join('\n'), maxBuffer: 2 ** 28 });
  const decoded = (line: string) => (/^(none|error)$/.test(line) ? line : `=${Buffer.from(line, 'hex').toString()}`);
  return output.toString().split('\n').slice(0, -1).map(decoded);
}

function der(tag: number, ...parts: Buffer[]): Buffer {
  const body = Buffer.concat(parts);
  const { length } = body;
  const size = length < 128 ? [length] : length < 256 ? [0x81, length] : [0x82, length >> 8, length & 0xff];
  return Buffer.concat([Buffer.of(tag, ...size), body]);
}

/** The named types; then e-mail, serial number, title, surname, and ids with a large first and last arc. */
const TYPES = `550403 550406 550407 550408 550409 55040a 55040b 0992268993f22c640101 0992268993f22c640119
  2a864886f70d010901 550405 55040c 550404 883701 6983f09da7ebcfdee0c7a1a7b2c0948cc8f9d776`.split(/\s+/);
const CHARACTERS = Array.from('abC1  ,=+<>#;"\\/\r\n\t\0\u007féß中😀');

function attribute(): Buffer {
  const text = several(6, () => pick(CHARACTERS)).join('');
  const value = pick([
    der(12, Buffer.from(text)),
    der(pick([18, 19, 22, 26]), Buffer.from(text.replace(/[^\0-\x7f]/gu, ''))),
    der(20, Buffer.from(text, 'latin1')),
    der(30, Buffer.from(text.replaceAll('😀', ''), 'utf16le').swap16()),
    der(28, Buffer.of(0, 0, 0, 65)),
  ]);
  return der(0x30, der(6, Buffer.from(pick(TYPES), 'hex')), value);
}

const ATOMS =
  String.raw`a b a b A , = . . é É - ] } \. \/ \w \W \s \S \d \x41 \u00e9 \n [ab] [^,] [^a] [A-a] [\w-.] []a]
  [a-] [^\s,] [\S] [a-b-z] [a-z&&[^b]] [a[b]] \1 \h \v \p{L} \Qa\E 😀 {`.split(/\s+/);
const QUANTIFIERS = ['', '', '', '', '*', '+', '?', '*?', '+?', '??', '{2}', '{0,1}', '{1,2}', '{0,}', '*+'];
const OPENINGS = ['(', '(', '(', '(?:', '(?<n>', '(?i:', '(?-i:', '(?=', '(?!', '(?>'];

function pattern(depth: number): string {
  const term = (): string => {
    if (random.below(12) === 0) return pick(['^', '$', '(?i)', '|', '|', '(?<=a)', '(?<!,)']);
    const atom = depth > 0 && random.below(2) === 0 ? `${pick(OPENINGS)}${pattern(depth - 1)})` : pick(ATOMS);
    return atom + pick(QUANTIFIERS);
  };
  return several(3, term).join('');
}

function rule(): string {
  const tokens = ['$1', '$1', '$2', '$0', '$3', '$12', '$01', '${n}', '\\$', '\\$2', '\\/', 'x', '@', '$'];
  const body = pick(['', '', '.*', '(.*?)']) + pattern(2) + pick(['', '.*', '(.*)', '(.*?)$']);
  return `RULE:${body}/${several(2, () => pick(tokens)).join('')}/${pick(['', '', 'L', 'U'])}`;
}

describeUnless(skipReason, 'principals of Apache Kafka 4.3.1 and our broker', () => {
  it('spell subjects identically', () => {
    const names = Array.from({ length: 5_000 }, () =>
      der(0x30, ...several(3, () => der(0x31, ...several(2, attribute)))),
    );
    const theirs = javaResults(names.map((name) => name.toString('hex')));
    const otherFields = Array.from({ length: 4 }, () => der(0x30));
    const ours = names.map((name) => `=${certificateSubject(der(0x30, der(0x30, ...otherFields, name)))}`);
    expect(ours.flatMap((name, at) => (name === theirs[at] ? [] : [{ name, java: theirs[at] }])).slice(0, 5)).toEqual(
      [],
    );
  });

  it('map subjects identically, with every rule that our broker accepts', () => {
    const cases = Array.from({ length: 60_000 }, () => rule() + pick(['', '', '', ' , DEFAULT', ',,'])).flatMap(
      (rules) => {
        let map: ReturnType<typeof parseMappingRules>;
        try {
          map = parseMappingRules(rules);
        } catch (reason) {
          if (reason instanceof SyntaxError) throw reason; // The translation is invalid JavaScript.
          return [];
        }
        return Array.from({ length: 8 }, () => {
          const subject = several(5, () => pick(Array.from('aaabbAB,=1 éÉ\n\u0085\u00a0/-]'))).join('');
          const name = map(subject);
          return { rules, subject, ours: name === undefined ? 'none' : `=${name}` };
        });
      },
    );
    const theirs = javaResults(cases.map(({ rules, subject }) => `${hex(rules)} ${hex(subject)}`));
    const different = cases.map((one, at) => ({ ...one, java: theirs[at] })).filter(({ ours, java }) => ours !== java);
    expect(different.slice(0, 8)).toEqual([]);
    expect(cases.filter(({ ours }) => ours !== 'none').length).toBeGreaterThan(10_000);
  });
});
