import { readFileSync } from 'node:fs';
import { describe, expect, it } from '@jest/globals';
import type { Command } from 'commander';
import { deadLetterGroup } from './dead/group-name.js';
import { startCommand } from './in-process.js';
import { createProgram } from './program.js';
import { busTopics } from '@trunkline/bus/internal';

it('--version prints the version of the package', async () => {
  const { version } = JSON.parse(readFileSync(new URL('../../../package.json', import.meta.url), 'utf8'));
  expect(await startCommand(['--version']).result).toMatchObject({ code: 0, stdout: `${version}\n` });
});

it('no help text assumes a checkout', () => {
  const help = (command: Command): string => command.helpInformation() + command.commands.map(help).join('');
  expect(help(createProgram())).toContain('--contracts');
  expect(help(createProgram())).not.toMatch(/npx|npm run|apps\/|libs\//);
});

describe('topic and group names of the bus', () => {
  const topics = ['orders', 'orders.mail.dead', 'orders.paid', 'orders.paid.a.dead', 'orders.paid.b.dead'];

  it('a topic name resolves to its only group with dead letters', () => {
    expect(deadLetterGroup('orders', topics)).toBe('orders.mail');
    expect(deadLetterGroup('orders.paid.b', topics)).toBe('orders.paid.b');
    expect(() => deadLetterGroup('orders.paid', topics)).toThrow('name one of orders.paid.a, orders.paid.b');
  });

  it("a user's topic is not hidden for its suffix", () => {
    const users = ['orders', 'air.control', 'tv.schedule', 'pixels.dead', 'scores.high'];
    const own = [
      'orders.mail.dead',
      'orders.high',
      'mail.inbox',
      'mail.daily.schedule',
      'trunkline.delays',
      'orders.tl-delays',
    ];
    expect([...busTopics([...users, ...own], ['mail.daily.schedule.workers'])]).toEqual(own);
  });
});

it('the reference mentions every command and option', () => {
  const manual = readFileSync(new URL('../../../docs/reference/cli.md', import.meta.url), 'utf8');
  const names = (command: Command, path: string): string[] => [
    ...command.options.map(({ long }) => long!),
    ...command.commands.flatMap((child) => [path + child.name(), ...names(child, `${path}${child.name()} `)]),
  ];
  const isMentioned = (name: string) => new RegExp(`(\`|trunkline |\\s(?=--))${name}(?![\\w-])`).test(manual);
  expect(names(createProgram(), '').filter((name) => !isMentioned(name))).toEqual([]);
});
