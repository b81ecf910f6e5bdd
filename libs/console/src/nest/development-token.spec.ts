import { chmodSync, mkdtempSync, readdirSync, rmSync, utimesSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { itUnless, whyNotPosix } from '@trunkline/test-support';
import { developmentToken } from './development-token.js';

let parent: string;
let first: string;
const onlyEntry = (directory: string) => join(directory, readdirSync(directory)[0]!);

beforeEach(() => {
  parent = mkdtempSync(join(tmpdir(), 'trunkline-token-'));
  first = developmentToken('shop', parent);
});
afterEach(() => rmSync(parent, { recursive: true }));

it('is the same for one console, and differs for another', () => {
  expect(developmentToken('shop', parent)).toBe(first);
  expect(developmentToken('billing', parent)).not.toBe(first);
});

it('is replaced after a day', () => {
  const earlier = new Date(Date.now() - 25 * 3_600_000);
  utimesSync(onlyEntry(onlyEntry(parent)), earlier, earlier);
  expect(developmentToken('shop', parent)).not.toBe(first);
});

itUnless(whyNotPosix('permissions'), 'is not read from a directory that other users can access', () => {
  chmodSync(onlyEntry(parent), 0o777);
  expect(developmentToken('shop', parent)).not.toBe(first);
});
