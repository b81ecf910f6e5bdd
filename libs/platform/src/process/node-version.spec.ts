import { readFileSync } from 'node:fs';
import { describe, expect, it } from '@jest/globals';
import { nodeVersionFault } from './node-version.js';

describe('the Node version', () => {
  it.each(['20.19.0', '20.20.2', '22.3.0', '22.12.0', '23.0.0', '24.21.0', '100.1.0'])('%s is supported', (version) => {
    expect(nodeVersionFault(version)).toBeUndefined();
  });

  it.each([
    ['18.20.0', '20.19'],
    ['20.18.3', '20.19'],
    ['21.7.3', '22.3'],
    ['22.2.0', '22.3'],
  ])('%s is rejected in favour of %s', (version, needed) => {
    expect(nodeVersionFault(version)).toBe(`Node ${version} is too old: start the application with ${needed} or newer`);
  });

  it('matches package.json', () => {
    const { engines } = JSON.parse(readFileSync(new URL('../../package.json', import.meta.url), 'utf8')) as {
      engines: { node: string };
    };
    expect(engines.node).toBe('^20.19.0 || >=22.3.0');
  });
});
