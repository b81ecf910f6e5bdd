import { expect, it } from '@jest/globals';
import { freePort } from '@trunkline/test-support';
import { startCommand } from '../in-process.js';
import { createProgram } from '../program.js';

const NO_BROKER = ['--brokers', `127.0.0.1:${await freePort()}`, '--timeout', '200ms'];
const run = (line: string) => startCommand([...NO_BROKER, ...line.split(' ')]).result;
const groups = createProgram().commands.filter(({ commands }) => commands.length > 0);

it.each(groups.map((group) => [group.name(), group] as const))(
  'names a mistyped command of %s',
  async (name, group) => {
    for (const command of group.commands) {
      const typed = command.name().replace(/^(.)(.)/, '$2$1');
      expect(await run(`${name} ${typed} mail`)).toMatchObject({
        code: 2,
        stderr: expect.stringContaining(`unknown command '${typed}'\n(Did you mean ${command.name()}?)`),
      });
    }
  },
);

it.each([
  ['queus list', /'queus'.*mean queues/s],
  ['queues lst', /'lst'.*mean list/s],
  ['queues mail', /unknown command 'mail'/],
  ['queues limit mail --rate 1/1s', /'limit'.*mean limits/s],
  ['schedules edti --every 1h mail daily', /'edti'.*mean edit/s],
  ['schedules mail --limt 1', /unknown option '--limt'/],
  ['enqueue mail {} --key a', /'enqueue'.*trunkline produce/s],
  ['jobs add mail {}', /'add'.*trunkline produce/s],
  ['queues add mail {}', /'add'.*trunkline produce/s],
])('explains "%s"', async (line, expected) => {
  expect(await run(line)).toMatchObject({ code: 2, stderr: expect.stringMatching(expected) });
});

it('tries a single word after "schedules" as a queue, and suggests a command if that fails', async () => {
  expect(await run('schedules lst')).toMatchObject({ code: 1, stderr: expect.stringMatching(/'lst'.*mean list/s) });
});

it.each(['queues', 'queues --shared-topic-prefix a', 'schedules mail --limit 1', 'schedules list lst'])(
  'runs "%s", and mentions the port of an embedded broker if none responds',
  async (line) => {
    const { stderr } = await run(line);
    expect(stderr).toMatch(/cannot connect.*embedded\(\).*port/);
    expect(stderr).not.toContain('Did you mean');
  },
);
