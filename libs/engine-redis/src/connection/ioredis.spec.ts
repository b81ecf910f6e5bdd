import { execFileSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { expect, it } from '@jest/globals';
import { buildSync } from 'esbuild';

const APP = `
  import { ioredis } from './ioredis.js';

  ioredis();
  process.stdout.write(String(new Function('return %HasFastProperties(String.prototype)')()));
`;

it('leaves the methods of strings fast after it has loaded ioredis', () => {
  const { outputFiles } = buildSync({
    stdin: { contents: APP, resolveDir: fileURLToPath(new URL('.', import.meta.url)) },
    bundle: true,
    minify: true,
    write: false,
    platform: 'node',
    conditions: ['trunkline-source'],
    define: { 'import.meta.url': JSON.stringify(import.meta.url) },
    logLevel: 'error',
  });
  const output = execFileSync(process.execPath, ['--allow-natives-syntax'], { input: outputFiles[0]!.text });
  expect(output.toString()).toBe('true');
});
