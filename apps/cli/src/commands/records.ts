import { type Command, InvalidArgumentError, Option } from 'commander';
import { POSITION_HELP } from '../core/time.js';
import { FORMAT_HELP, type Template, parseTemplate } from '../records/template.js';
import { contractsOption, integer, duration, pairList, position, lazyAction } from './run.js';

const DEFAULT_TAIL_LIMIT = 10;

const INPUT_HELP = `
Input formats:
  lines       each line is a message (the default)
  json        each JSON document is a message; it may span several lines
  json-array  each element of a JSON array is a message
  export      the output of "trunkline consume --export"`;

export function addRecords(program: Command): void {
  program
    .command('produce <topic> [values...]')
    .description('send messages: the given values, or the lines of a file or of standard input')
    .option('-k, --key <key>', 'key of the messages')
    .option('-K, --key-separator <text>', 'split each line into key and value at this text')
    .option('-H, --header <name=value>', 'add a header; repeatable', pairList)
    .option('-p, --partition <number>', 'partition to send to (default: chosen by the key)', integer(0))
    .option('-f, --file <path>', 'read the messages from a file')
    .addOption(
      new Option('--input <format>', 'how the input is split into messages')
        .choices(['lines', 'json', 'json-array', 'export'])
        .conflicts('whole'),
    )
    .option('--whole', 'send the whole input as one message')
    .option(
      '--encoding <name>',
      'encoding of the input, such as windows-1252 (default: UTF-8; a byte order mark overrides it)',
    )
    .addOption(new Option('--keep-partitions', 'with --input export: keep the partitions').conflicts('partition'))
    .option('--keep-timestamps', 'with --input export: keep the timestamps')
    .addOption(
      new Option('--delay <duration>', 'for queues: run the jobs after this delay')
        .argParser(duration)
        .conflicts('partition'),
    )
    .option('--kind <name>', 'the kind of the jobs, or with --contracts of the events')
    .addOption(
      new Option('--priority <level>', 'for queues: 1 is the highest').argParser(integer(1, 16)).conflicts('partition'),
    )
    .addOption(new Option('--tenant <name>', 'for queues: the tenant of the jobs').conflicts('partition'))
    .addOption(new Option('--set <name>', 'for tracked queues: add the jobs to this set').conflicts('partition'))
    .option('--content-type <type>', 'set the content-type header (default: none; application/json with --delay)')
    .addOption(contractsOption().conflicts('contentType'))
    .addHelpText('after', INPUT_HELP)
    .action(lazyAction(async () => (await import('../records/produce.js')).produce));
  withReadOptions(program.command('consume <topic>').description('print the messages of a topic, oldest first'))
    .option('--from <position>', `where to start: ${POSITION_HELP}`, position, 'earliest')
    .addOption(
      new Option('--until <position>', 'where to stop, in the same notation (default: latest)')
        .argParser(position)
        .conflicts(['follow', 'for']),
    )
    .option(
      '-n, --limit <number>',
      'maximum number of messages, 0 for all (default: 100; all with --group, --follow, --value-only, --format or --export)',
      integer(0),
    )
    .addOption(
      new Option('-g, --group <group>', 'consume in this group: resume at its offsets and commit what was printed')
        // A filter would commit messages that were not printed.
        .conflicts(['key', 'partition', 'until']),
    )
    .action(lazyAction(async () => (await import('../records/consume.js')).consume));
  withReadOptions(program.command('tail <topic>').description('print the last messages of a topic'))
    .option('-n, --limit <number>', 'number of messages', integer(0, 100_000), DEFAULT_TAIL_LIMIT)
    .action(lazyAction(async () => (await import('../records/tail.js')).tail));
}

function withReadOptions(command: Command): Command {
  return command
    .option('-k, --key <key>', 'only messages with this key')
    .option('-p, --partition <number>', 'only this partition', integer(0))
    .option('-f, --follow', 'keep printing new messages until Ctrl-C')
    .addOption(new Option('--for <duration>', 'follow for this long').argParser(duration).implies({ follow: true }))
    .option('--pretty', 'indent JSON values')
    .option('--headers', 'print headers too')
    .addOption(new Option('--value-only', 'print only the values, one per line').conflicts(['format', 'headers']))
    .addOption(
      new Option('--format <template>', 'print each message with a template').argParser(template).conflicts('headers'),
    )
    .addOption(
      new Option('--export', 'print lossless JSON lines for "trunkline produce --input export"').conflicts([
        'valueOnly',
        'format',
        'pretty',
        'contracts',
      ]),
    )
    .addOption(contractsOption())
    .addHelpText('after', FORMAT_HELP);
}

function template(text: string): Template {
  return parseTemplate(text, (problem) => new InvalidArgumentError(problem));
}
