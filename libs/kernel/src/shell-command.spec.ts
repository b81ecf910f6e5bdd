import { execFileSync } from 'node:child_process';
import { expect, it } from '@jest/globals';
import { describeUnless, whyNotPosix } from '@trunkline/test-support';
import { shellCommand } from './shell-command.js';

describeUnless(whyNotPosix('shells'), 'a suggested command', () => {
  it.each([
    'audit test',
    "Ada's report",
    '$(echo x) `y` "z" \\',
    '*',
    '~',
    'C:\\My data',
    "it's \\\\ 5%",
    '',
    'a\nb',
    '\u001b[2Jé\u202e1',
  ])('passes %j to the program as one word', (name) => {
    const command = shellCommand`printf '[%s]' ${name} end`;
    expect(execFileSync('bash', ['-c', command], { encoding: 'utf8' })).toBe(`[${name}][end]`);
    expect(command).not.toMatch(/[\p{Cc}\u202e]/u);
  });

  it('leaves plain names and numbers as they are', () => {
    expect(shellCommand`dead discard ${'orders.shop'} ${7}`).toBe('dead discard orders.shop 7');
  });

  it('does not turn an operand into an option', () => {
    expect(shellCommand`groups delete ${'--yes'} ${'-y'}`).toBe('groups delete -- --yes -y');
    expect(shellCommand`format --cluster-id ${'-abc'}`).toBe('format --cluster-id -abc');
  });
});
