import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { freePort } from '@trunkline/test-support';
import { GETTING_STARTED, expectEndToEndTestsToPass } from './getting-started.js';
import { type NestCli, generateApp } from './nest-new.js';
import { type ObserveCollector, startObserveCollector } from './observe-collector.js';
import { Project } from './project.js';

/** Its route returns the state of a job whose error passes a filter that only logs. */
const FAILING_CONTROLLER = `
import { Controller, Get, UseFilters } from '@nestjs/common';
import { Bus, Work, json, queue } from 'trunkline';

const Failing = queue('failing', json(), { tracked: true, retry: { attempts: 1 } });

@Controller('failing')
class FailingController {
  constructor(private readonly bus: Bus) {}

  @Work(Failing)
  @UseFilters({ catch: async () => console.log('filtered') })
  work() {
    throw new Error('no database');
  }

  @Get()
  async run() {
    const job = this.bus.job(Failing, (await this.bus.enqueue(Failing, {})).id);
    await job.result().catch(() => {});
    const status = await job.status();
    return { state: status?.state, error: status?.error?.text };
  }
}
`;

/** Declares the tests of docs/getting-started.md. `install` adds Trunkline to the generated project. */
export function gettingStartedTests(nest: NestCli, install: (project: Project) => Promise<unknown>): void {
  let project: Project;
  let port: number;
  let collector: ObserveCollector;

  beforeAll(async () => {
    collector = await startObserveCollector();
    port = await freePort();
    project = new Project({ ...collector.env, PORT: String(port) });
    await generateApp(project, nest);
    await install(project);
    await GETTING_STARTED.writeFiles(project);
    const orders = project.read('src/orders.module.ts').replace('controllers: [', '$&FailingController, ');
    project.write('src/orders.module.ts', FAILING_CONTROLLER + orders);
  });
  afterAll(async () => {
    await project?.close();
    collector?.close();
  });

  it('starts, sends a receipt, returns a price, serves the console and fails a job', async () => {
    expect(project.read('src/main.ts').includes('instrument: ObserveInstrument')).toBe(nest.isInstrumented);
    const app = project.start('sh', ['-c', GETTING_STARTED.commands('npm start')[0]!]);
    await app.printed(/successfully started/);
    const curl = (command: string) =>
      project.run('sh', '-c', `${command.replace('3000', String(port))} --silent --retry 5 --retry-connrefused`);
    const [order, price] = GETTING_STARTED.commands('curl');
    await curl(order!);
    await app.printed(/Receipt sent to ada@example\.com/);
    expect(await curl(price!)).toBe('25');
    const [, path, token] = await app.printed(/Log in at (\/trunkline\/)\?token=(\S+)/);
    const get = (rest: string) =>
      fetch(`http://localhost:${port}${path}${rest}`, { headers: { authorization: `Bearer ${token}` } });
    expect((await get('')).headers.get('content-type')).toContain('text/html');
    expect(await (await get('api/queues')).text()).toContain('receipts.send');
    expect(await (await fetch(`http://localhost:${port}/failing`)).json()).toEqual({
      state: 'failed',
      error: 'no database',
    });
    await app.stop();
    expect(app.output().match(/^.*(WARN|ERROR|Warning).*$/gm)).toEqual([expect.stringMatching(/failing.*no database/)]);
    expect(existsSync(join(project.dir, '.trunkline', '.gitignore'))).toBe(true);
  });

  it('passes the generated unit test', async () => {
    expect(await project.run('npm', 'test')).toMatch(/Tests:? +1 passed/);
  });

  it('passes the generated end-to-end test and a second one, without the data directory', async () => {
    project.delete('.trunkline');
    await expectEndToEndTestsToPass(project);
    expect(existsSync(join(project.dir, '.trunkline'))).toBe(false);
  });
}
