import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { expect, it } from '@jest/globals';

function compile(project: string, compiler = 'typescript-native') {
  const args = [`node_modules/${compiler}/bin/tsc`, '-p', project, '--pretty', 'false'];
  const { status, stdout, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8', timeout: 600_000 });
  return { status, output: stdout + stderr };
}

it('compiles the examples of the manual, and rejects the code that is marked as a type error', () => {
  expect(compile('test/types')).toEqual({ status: 0, output: '' });
});

it('names each common mistake in its error', () => {
  const expected = readFileSync('test/types/mistakes/mistakes.ts', 'utf8').matchAll(/; \/\/ (.+)/g);
  const errors = compile('test/types/mistakes').output.split(/^(?=\S)/m);
  expect(errors).toEqual(Array.from(expected, ([, text]) => expect.stringContaining(text!)));
});

it('does not blame `tracked` for a mistake on a plain queue, with a compiler that lists several overloads', () => {
  const { output } = compile('test/types/mistakes', 'typescript');
  expect(output).toContain("Did you mean to write 'delayMs'?");
  expect(output).not.toMatch(/'QueueWithKinds<string, string>' is missing .*: tracked/);
});
