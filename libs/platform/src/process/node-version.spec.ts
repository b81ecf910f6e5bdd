import { readFileSync } from 'node:fs';
import { describe, expect, it } from '@jest/globals';
import { nodeVersionFault } from './node-version.js';

describe('the Node version', () => {
  it.each(['26.0.0', '26.15.1', '100.1.0'])('%s is supported', (version) => {
    expect(nodeVersionFault(version)).toBeUndefined();
  });

  it.each(['20.19.0', '24.21.0', '25.9.0'])('%s is rejected', (version) => {
    expect(nodeVersionFault(version)).toBe(`Node ${version} is too old: start the application with 26 or newer`);
  });

  it('matches package.json', () => {
    const { engines } = JSON.parse(readFileSync(new URL('../../package.json', import.meta.url), 'utf8')) as {
      engines: { node: string };
    };
    expect(engines.node).toBe('>=26');
  });
});
