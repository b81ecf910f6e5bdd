import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { compression } from './node-compression.js';

const zlib = process.getBuiltinModule('node:zlib');
const { zstdCompressSync } = zlib;
beforeEach(() => void Object.assign(zlib, { zstdCompressSync: undefined }));
afterEach(() => void Object.assign(zlib, { zstdCompressSync }));

it('names the Node version that has zstd, in both directions', () => {
  const missing = expect.objectContaining({
    code: 'CODEC_MISSING',
    message: `zstd is not available: it needs Node 22.15 or newer, and this is Node ${process.versions.node}`,
  });
  expect(() => compression.compress('zstd', Uint8Array.of(1))).toThrow(missing);
  expect(() => compression.decompress('zstd', Uint8Array.of(1), 100)).toThrow(missing);
});
