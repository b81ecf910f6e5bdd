import { Command } from 'commander';

/** Commands that users try when they want to send a job. */
const SENDS_A_JOB = /^(trunkline enqueue|(jobs|queues) (add|enqueue))$/;

/** Makes a group and its subgroups name an unknown command, even where a default command would take it as an argument. */
export function explainMistypedCommands(group: Command): void {
  if (group.commands.length === 0) return;
  const reject = (): never => {
    const lines = [`error: unknown command '${group.args[0]}'`, suggestionFor(group)];
    return group.error(lines.join('\n').trimEnd(), { code: 'commander.unknownCommand' });
  };
  group.on('command:*', reject).hook('preSubcommand', (_group, chosen) => {
    if (unknownWord(group) === undefined) return;
    const { operands, unknown } = chosen.parseOptions(group.args);
    if (operands.length > chosen.registeredArguments.length) reject();
    if (unknown.length > 0 && suggestionFor(group) !== undefined) reject();
  });
  group.commands.forEach(explainMistypedCommands);
}

/** A line that names the command which the group's first argument resembles, unless that argument is a command. */
export function suggestionFor(group: Command): string | undefined {
  const word = unknownWord(group);
  if (word === undefined) return undefined;
  if (SENDS_A_JOB.test(`${group.name()} ${word}`)) return '(To add a job, run "trunkline produce <queue> <payload>".)';
  // Commander gives its suggestion only in the error of a group that has no default command.
  const plain = new Command().exitOverride().configureOutput({ writeErr: () => {} });
  for (const command of group.commands) plain.command(command.name());
  try {
    plain.parse([word], { from: 'user' });
    return undefined;
  } catch (reason) {
    return /\(Did you mean .*\)$/.exec((reason as Error).message)?.[0];
  }
}

function unknownWord({ args: [word], commands }: Command): string | undefined {
  const isKnown = commands.some((command) => [command.name(), ...command.aliases()].includes(word ?? ''));
  return isKnown || word === 'help' || word?.startsWith('-') ? undefined : word;
}
