import { copyFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { describe, expect, it } from '@jest/globals';
import * as kernel from '@trunkline/kernel';
import * as platform from '@trunkline/platform';
import * as protocol from '@trunkline/kafka-protocol';
import * as records from '@trunkline/kafka-records';
import { itUnless, kafkaMessages } from '@trunkline/test-support';
import * as varints from '../../libs/kafka-records/src/varint.js';
import { checkFolder, isUnusedTable } from './vectors/folder.mjs';

const here = (path: string): string => fileURLToPath(new URL(path, import.meta.url));
const GOLDEN = here('./golden');
const PUBLISHED = kafkaMessages('vectors');
const libs = { protocol, kernel, records, varints, platform };

/** Runs `run` on a temporary copy of one golden file with its first line changed. */
function withChangedLine<T>(file: string, change: (line: string) => string, run: (folder: string) => T): T {
  const folder = mkdtempSync(join(tmpdir(), 'trunkline-vectors-'));
  try {
    copyFileSync(join(GOLDEN, file), join(folder, file));
    const lines = readFileSync(join(folder, file), 'utf8').split('\n');
    lines[0] = change(lines[0]!);
    writeFileSync(join(folder, file), lines.join('\n'));
    return run(folder);
  } finally {
    rmSync(folder, { recursive: true });
  }
}

describe('protocol vectors', () => {
  it('reads and writes the golden bytes of every message', () => {
    const { count, differing } = checkFolder(GOLDEN, libs);
    expect(differing).toEqual([]);
    expect(count).toBeGreaterThan(850);
  });

  itUnless(PUBLISHED.whyMissing, 'reads and writes every published vector', () => {
    const { count, differing } = checkFolder(PUBLISHED.path, libs);
    expect(differing).toEqual([]);
    expect(count).toBeGreaterThan(6650);
  });

  it.each(['varint', 'varlong'])('reports a %s that differs', (type) => {
    const wrong = () => JSON.stringify({ type, value: 1, hex: '01' });
    const { differing } = withChangedLine('primitives.jsonl', wrong, (folder) => checkFolder(folder, libs));
    expect(differing).toEqual([{ file: 'primitives.jsonl', line: 1, why: 'read -1' }]);
  });

  it('rejects malformed input quickly, whatever lengths it claims', () => {
    const folder = PUBLISHED.whyMissing === undefined ? PUBLISHED.path : GOLDEN;
    const lines = readFileSync(join(folder, 'malformed.jsonl'), 'utf8').trim().split('\n');
    const bodies = lines
      .map((line) => JSON.parse(line) as { name: string; version: number; hex: string })
      .filter(({ name }) => !isUnusedTable(name));
    const messages = new Map(
      protocol.APIS.flatMap(({ request, response }) => [request, response]).map((m) => [m.name, m]),
    );
    const slowest = bodies.map(({ name, version, hex }) => {
      const bytes = new Uint8Array(Buffer.from(hex, 'hex'));
      const cpuBefore = process.threadCpuUsage(); // Measure CPU time, because the machine may be busy.
      expect(() => protocol.decodeBody(messages.get(name)!, version, bytes)).toThrow('MALFORMED');
      const { user, system } = process.threadCpuUsage(cpuBefore);
      return (user + system) / 1e3;
    });
    slowest.sort((left, right) => left - right);
    expect(slowest[Math.floor(slowest.length * 0.9)]).toBeLessThan(5);
  });

  it('reports a vector whose bytes differ', () => {
    const { differing } = withChangedLine(
      'murmur2.jsonl',
      (line) => line.replace('"murmur2":', '"murmur2":1'),
      (folder) => checkFolder(folder, libs),
    );
    expect(differing).toEqual([
      { file: 'murmur2.jsonl', line: 1, why: expect.stringContaining('.hash: 275646681 <>') },
    ]);
  });

  it('reports a message with trailing bytes', () => {
    const { differing } = withChangedLine(
      'messages.jsonl',
      (line) => line.replace(/("hex":".*)"/, (_line, hex: string) => `${hex}00"`),
      (folder) => checkFolder(folder, libs),
    );
    expect(differing).toEqual([{ file: 'messages.jsonl', line: 1, why: expect.stringContaining('trailing bytes') }]);
  });
});
