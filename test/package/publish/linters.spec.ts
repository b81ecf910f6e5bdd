import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { Project, tarball } from '../project.js';
import { installTools } from './tools.js';

const tools = new Project();
beforeAll(() => installTools(tools));
afterAll(() => tools.close());

it('publint reports no error or warning', async () => {
  expect(await tools.run('publint', 'run', tarball(), '--strict', '--level', 'warning')).toContain('All good!');
});

it('attw finds matching types for every entry point, in every resolution mode', async () => {
  const report = await tools.run(
    'attw',
    tarball(),
    '--profile',
    'strict',
    '--no-definitely-typed',
    '--format',
    'ascii',
  );
  expect(report).toContain('No problems found');
});
