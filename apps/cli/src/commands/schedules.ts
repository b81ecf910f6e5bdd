import { type Command, Option } from 'commander';
import { CliError } from '../core/errors.js';
import { suggestionFor } from './mistyped.js';
import { duration, lazyAction, withPageOptions, withPayloadOptions } from './run.js';

const load = () => import('../jobs/schedules.js');

export function addSchedules(program: Command): void {
  const schedules = program
    .command('schedules')
    .description('list schedules, and show, edit, run or delete stored ones');
  const list = lazyAction(async () => (await load()).list);
  withPageOptions(schedules.command('list [queue]', { isDefault: true }), 'id')
    .description("list the services' schedules with their last and next run, or the stored schedules of a queue")
    .action((...args: Parameters<typeof list>) =>
      // A single word can be a queue, so it counts as a mistyped command only after that has failed.
      list(...args).catch((reason: unknown) => {
        const suggestion = suggestionFor(schedules);
        if (suggestion === undefined || !(reason instanceof CliError)) throw reason;
        const hint = `'${args[0]}' was read as the name of a queue. ${suggestion}`;
        throw new CliError(`${reason.message}\n${hint}`, { cause: reason, exitCode: reason.exitCode });
      }),
    );
  schedules
    .command('show <queue> <id>')
    .description('print a stored schedule with its payload')
    .action(lazyAction(async () => (await load()).show));
  withPayloadOptions(schedules.command('edit <queue> <id>'))
    .description("change a stored schedule's times or payload; everything else stays")
    .option('--cron <expression>', "run at these times, in the schedule's time zone")
    .option('--time-zone <name>', 'an IANA name such as Europe/Berlin')
    .addOption(
      new Option('--every <duration>', 'run at this interval').argParser(duration).conflicts(['cron', 'timeZone']),
    )
    .action(lazyAction(async () => (await load()).edit));
  schedules
    .command('run-now <queue> <id>')
    .description('enqueue an additional run of a stored schedule; its next time stays')
    .action(lazyAction(async () => (await load()).runNow));
  schedules
    .command('delete <queue> <id>')
    .description('delete a stored schedule; runs that were already enqueued stay')
    .action(lazyAction(async () => (await load()).remove));
}
