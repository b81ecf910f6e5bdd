import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join, resolve } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';

function compile(project: string, compiler = 'typescript-native') {
  const args = [`node_modules/${compiler}/bin/tsc`, '-p', project, '--pretty', 'false'];
  const { status, stdout, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8', timeout: 600_000 });
  return { status, output: stdout + stderr };
}

it('compiles the examples of the manual, and rejects the code that is marked as a type error', () => {
  expect(compile('test/types')).toEqual({ status: 0, output: '' });
});

it('names each common mistake in its error', () => {
  const expected = readFileSync('test/types/mistakes/mistakes.ts', 'utf8').matchAll(/[;}] \/\/ (.+)/g);
  const errors = compile('test/types/mistakes').output.split(/^(?=\S)/m);
  expect(errors).toEqual(Array.from(expected, ([, text]) => expect.stringContaining(text!)));
});

it('does not blame `tracked` for a mistake on a plain queue, with a compiler that lists several overloads', () => {
  const { output } = compile('test/types/mistakes', 'typescript');
  expect(output).toContain("Did you mean to write 'delayMs'?");
  expect(output).not.toMatch(/'QueueWithKinds<string, string>' is missing .*: tracked/);
});

// The compiler can name any file of a linked package, so the package must be a real copy.
describe('against the packed package,', () => {
  const dir = mkdtempSync(join(tmpdir(), 'trunkline-types-'));
  const installed = join(dir, 'node_modules/trunkline');
  const compilerOptions = {
    module: 'nodenext',
    target: 'es2023',
    strict: true,
    declaration: true,
    emitDeclarationOnly: true,
    experimentalDecorators: true,
    skipLibCheck: true,
    types: ['node'],
    outDir: 'out',
  };

  beforeAll(() => {
    const tarball = execFileSync('npm', ['pack', '--silent', '--pack-destination', dir], { encoding: 'utf8' }).trim();
    mkdirSync(installed, { recursive: true });
    execFileSync('tar', ['-xzf', join(dir, tarball), '-C', installed, '--strip-components=1']);
    for (const name of ['@nestjs', '@standard-schema', '@types', 'ioredis', 'rxjs', 'zod'])
      symlinkSync(resolve('node_modules', name), join(dir, 'node_modules', name));
    for (const file of globSync('test/types/*.ts', { exclude: ['**/*.spec.ts'] }))
      cpSync(file, join(dir, basename(file)));
  }, 300_000);
  afterAll(() => rmSync(dir, { recursive: true, force: true }));

  it('the declarations have no internal member, and are complete without them', () => {
    const files = globSync(join(installed, 'dist/esm/types/**/*.d.ts'));
    expect(files.filter((file) => readFileSync(file, 'utf8').includes('@internal'))).toEqual([]);
    const project = { compilerOptions: { ...compilerOptions, skipLibCheck: false }, files };
    writeFileSync(join(dir, 'tsconfig.json'), JSON.stringify(project));
    const errors = compile(dir).output.split(/^(?=\S)/m);
    expect(errors.filter((error) => error !== '' && !error.includes('Cannot find module'))).toEqual([]);
  });

  it.each([
    ['commonjs', 'typescript', ['ported-app.ts']], // It awaits at the top level.
    ['module', 'typescript-native', []],
  ])('the type tests emit declarations as %s, with %s', (type, compiler, exclude) => {
    writeFileSync(join(dir, 'package.json'), JSON.stringify({ type }));
    writeFileSync(join(dir, 'tsconfig.json'), JSON.stringify({ compilerOptions, include: ['*.ts'], exclude }));
    expect(compile(dir, compiler)).toEqual({ status: 0, output: '' });
    expect(readFileSync(join(dir, 'out/released-programs.d.ts'), 'utf8')).toContain('const handle');
  });
});
