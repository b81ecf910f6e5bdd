// Follows docs/gateway.md in a project that `nest new` has generated.
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { freePort, until } from '@trunkline/test-support';
import { Guide } from './guide.js';
import { NEST_11, NEST_12, generateApp } from './nest-new.js';
import { Project, type RunningProgram, tarball } from './project.js';

const guide = new Guide('gateway.md');
/** The rows of the page's table: the status of each request, and a part of its response. */
const RESPONSES = [...guide.text.matchAll(/^\| .+ \| (\d{3}) \| `(.+)` \|$/gm)].map(([, status, part]) => ({
  status,
  body: expect.stringContaining(part!),
}));
const count = (program: RunningProgram, text: string): number => program.output().split(text).length - 1;

describe.each([NEST_12, NEST_11])('a gateway and two services, with Nest CLI $cli', ({ cli, flags }) => {
  let project: Project;
  let port: number;
  let brokerPort: number;
  const sh = (command: string) => project.run('sh', '-c', command);
  const run = (prefix: string) => sh(guide.commands(prefix)[0]!);
  const start = (prefix: string, more = '') => project.start('sh', ['-c', `${guide.commands(prefix)[0]}${more}`]);

  async function curl(command: string) {
    const options = "--silent --retry 5 --retry-connrefused --write-out '\\n%{http_code}'";
    const [body, status] = (await sh(`${command.replace('3000', String(port))} ${options}`)).split('\n');
    return { status, body };
  }

  beforeAll(async () => {
    [port, brokerPort] = [await freePort(), await freePort()];
    project = new Project({ PORT: String(port), BROKER: `127.0.0.1:${brokerPort}` });
    await generateApp(project, { cli, flags }, { name: 'gateway' });
    await project.run('npm', 'install', tarball());
    await run('npm install');
    for (const command of guide.commands('npx nest generate app')) await sh(command);
    // Nest 11 asks for the prefix, and only on a terminal. The empty line accepts its default.
    await sh(`echo | NG_FORCE_TTY=${cli.startsWith('11.')} ${guide.commands('npx nest generate library')[0]}`);
    for (const command of guide.commands('rm ')) await sh(command);
    await guide.writeFiles(project);
  });
  afterAll(() => project?.close());

  it('passes its tests without a broker', async () => {
    expect(await run('npm test')).toMatch(/Tests:? +2 passed/);
  });

  describe('while running', () => {
    let users: RunningProgram;
    let billing: RunningProgram;
    let gateway: RunningProgram;
    const [register, ...otherRequests] = guide.commands('curl');

    beforeAll(async () => {
      const ports = ` --port ${brokerPort} --console-port ${await freePort()}`;
      await start('npm exec --no -- trunkline dev', ports).printed(/^ready /m);
      users = start('npx nest start users');
      await users.printed(/users\.register\b/);
      billing = start('npx nest start billing');
      await billing.printed(/accounts\.charge/);
      gateway = start('npx nest start gateway');
      await gateway.printed(/successfully started/);
    });

    it('responds as the table says, and logs no warning', async () => {
      const responses = [await curl(register!)];
      await billing.printed(/Account opened for ada/);
      for (const command of otherRequests) responses.push(await curl(command));
      expect(responses).toEqual(RESPONSES);
      await billing.printed(/Invoice sent to ada/);
      for (const program of [users, billing, gateway]) expect(program.output()).not.toMatch(/\b(WARN|ERROR)\b/);
    });

    it('fails no request while --watch restarts a service', async () => {
      const path = 'apps/users/src/users.service.ts';
      project.write(path, project.read(path).replace('UserEntity(id, email)', "UserEntity(id, 'changed')"));
      const statuses = new Set<string | undefined>();
      const isChanged = async () => {
        const { status, body } = await curl(register!);
        statuses.add(status);
        return body!.includes('changed');
      };
      await until('the new code responds', isChanged, 120_000);
      expect([...statuses]).toEqual(['201']);
    });

    it("runs a script that leaves its job to the service, and loads that build for the CLI's commands", async () => {
      await billing.stop();
      const bundle = 'dist/apps/billing/main.js';
      const [build] = guide.commands('npx nest build');
      project.write('contracts.mjs', "import { json, topic } from 'trunkline'; export default topic('a', json());");
      for (const command of [`plan ${bundle}`, `asyncapi contracts.mjs --app ${bundle}`]) {
        await expect(sh(`npm exec --no -- trunkline ${command}`)).rejects.toThrow(
          `run "${build}", which writes that file to dist/apps/billing/apps/billing/src`,
        );
      }
      await sh(build!);
      expect(await run('npm exec --no -- trunkline plan')).toContain('users.registered.billing');
      await run('npm exec --no -- trunkline asyncapi');
      expect(JSON.stringify(JSON.parse(project.read('messages.json'))['x-trunkline-groups'])).toContain(
        'invoices.send',
      );

      expect(await run('node dist')).not.toContain('Invoice sent');
      const restarted = project.start('node', ['dist/apps/billing/apps/billing/src/main.js']);
      await restarted.printed(/Invoice sent to ada/);
      await restarted.stop();
      expect(count(restarted, 'Invoice sent')).toBe(1);
    });
  });
});
