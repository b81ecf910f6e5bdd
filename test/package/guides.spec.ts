// Copies the first examples of the guides into the app of docs/getting-started.md.
import { globSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { GETTING_STARTED } from './getting-started.js';
import { Guide } from './guide.js';
import { hoversOf } from './hovers.js';
import { NEST_11, NEST_12, generateApp } from './nest-new.js';
import { type ObserveCollector, startObserveCollector } from './observe-collector.js';
import { Project, tarball } from './project.js';

const PAGES = ['topics', 'queues', 'jobs', 'calls', 'failures', 'postgres', 'testing', 'validation'];
const LIBRARIES = ['typeorm@1.1.4', 'zod@4.6.7', 'class-validator@0.15.1', 'class-transformer@0.5.1'];
/** Names that a reader meets soon after the first examples. */
const FURTHER_NAMES = `import { type Bus, call } from 'trunkline';
import { TrunklineConsoleModule } from 'trunkline/console';
import { Reports } from './reports.service.js';
declare const bus: Bus;
TrunklineConsoleModule.forRoot({ guards: [] });
[call.stream(), call.upload(), bus.respond, bus.respondStream, bus.respondUpload, bus.health, bus.jobs(Reports).counts];`;

describe.each([NEST_12, NEST_11])('the first examples of the guides, in the project of Nest CLI $cli,', (nest) => {
  const files = PAGES.flatMap((page) => new Guide(`${page}.md`).firstFiles());
  let project: Project;
  let collector: ObserveCollector;

  beforeAll(async () => {
    collector = await startObserveCollector();
    project = new Project(collector.env);
    await generateApp(project, nest);
    await project.run('npm', 'install', tarball(), ...LIBRARIES);
    await GETTING_STARTED.writeFiles(project);
    // docs/testing.md tells a CommonJS project to omit the suffix. No other page has a relative import.
    const isCommonJs = JSON.parse(project.read('package.json')).type !== 'module';
    for (const { path, code } of files) project.write(path, isCommonJs ? code.replaceAll(".js';", "';") : code);
  });
  afterAll(async () => {
    await project?.close();
    collector?.close();
  });

  it('compile', async () => {
    // `nest build` would leave out the tests.
    const config = { extends: './tsconfig.json', include: [], files: files.map(({ path }) => path) };
    project.write('tsconfig.guides.json', JSON.stringify(config));
    expect(await project.run('tsc', '--project', 'tsconfig.guides.json', '--noEmit')).toBe('');
  });

  it('pass the two tests of testing.md', async () => {
    expect(await project.run('npm', 'test', '--', 'src/orders', '--testTimeout=120000')).toMatch(/Tests:? +2 passed/);
  });

  it("show a description for each of Trunkline's names in an editor", () => {
    project.write('src/further-names.ts', FURTHER_NAMES);
    const hovers = hoversOf(globSync(`${project.dir}/src/*.ts`), '/node_modules/trunkline/');
    expect(hovers.map(({ name }) => name)).toEqual(expect.arrayContaining(['forRoot', 'concurrency', 'enqueue']));
    expect(hovers.filter(({ text }) => text === '')).toEqual([]);
  });
});
