// Preloaded into a program: prints the commands that it has defined, as JSON, instead of running one.
import { Command } from 'commander';

function itemsOfOption({ long, short, required, optional, mandatory, argChoices = [] }) {
  const forms = optional ? ['', ' VALUE'] : [required ? ' VALUE' : ''];
  const name = long ?? short;
  return [
    ...[long, short].filter(Boolean).flatMap((flag) => forms.map((form) => flag + form)),
    ...argChoices.map((choice) => `${name}=${choice}`),
    ...(mandatory ? [`requires ${name}`] : []),
  ];
}

function itemsOfArguments(args) {
  const min = args.filter(({ required }) => required).length;
  // One more than declared stands for any number.
  const max = args.length + (args.at(-1)?.variadic ? 1 : 0);
  return [
    ...Array.from({ length: max - min + 1 }, (_, index) => `${min + index} argument(s)`),
    ...args.flatMap(({ argChoices = [] }, index) => argChoices.map((choice) => `argument ${index + 1}=${choice}`)),
  ];
}

/** An alias is listed like a command, so a command can be renamed if its old name remains as an alias. */
function entriesOf(command, parents) {
  const items = [...itemsOfArguments(command.registeredArguments), ...command.options.flatMap(itemsOfOption)];
  return [command.name(), ...command.aliases()].flatMap((name) => [
    [[...parents, name].join(' '), items],
    ...command.commands.flatMap((child) => entriesOf(child, [...parents, name])),
  ]);
}

function printCommands() {
  // Node writes to a pipe synchronously, so nothing is lost on exit.
  process.stdout.write(JSON.stringify(Object.fromEntries(entriesOf(this, []))));
  process.exit(0);
}

Command.prototype.parse = printCommands;
Command.prototype.parseAsync = printCommands;
