import { type Command, InvalidArgumentError, Option } from 'commander';
import { contractsOption, duration, integer, lazyAction, withPageOptions, withPayloadOptions } from './run.js';

const load = () => import('../jobs/jobs.js');
/** Not imported from the bus, which is loaded only when a command runs. */
const STATES = ['delayed', 'waiting', 'running', 'retrying', 'completed', 'failed', 'cancelled'];

export function addJobs(program: Command): void {
  const jobs = program
    .command('jobs')
    .description('list, count, show, watch, cancel, retry and remove the jobs of tracked queues');
  addQueries(jobs);
  addChanges(jobs);
}

function addQueries(jobs: Command): void {
  withFilters(withPageOptions(jobs.command('list <queue>'), 'id'))
    .description('list jobs, ordered by id')
    .addOption(
      new Option('--state <states>', 'only jobs in these states; comma-separated or repeated')
        .choices(STATES)
        .argParser(states),
    )
    .option('--offset <number>', 'skip this many jobs', integer(0, 1_000_000))
    .option('--total', 'also count all matching jobs; the JSON output is then { jobs, total }')
    .action(lazyAction(async () => (await load()).list));
  withFilters(jobs.command('counts <queue>'))
    .description('count the jobs in each state')
    .action(lazyAction(async () => (await load()).counts));
  jobs
    .command('show <queue> <id>')
    .description("print a job's state, attempts, progress, times, error and stack trace")
    .option('--payload', 'also print its payload')
    .addOption(contractsOption())
    .action(lazyAction(async () => (await load()).show));
  jobs
    .command('output <queue> <id>')
    .description('print the output that a job has emitted so far')
    .action(lazyAction(async () => (await import('../jobs/output.js')).output));
  jobs
    .command('watch <queue> <id>')
    .description("follow a job's state, progress and output until it has finished; exit with 1 unless it completes")
    .option('--after <cursor>', 'resume after the event with this cursor, from --output json')
    .action(lazyAction(async () => (await import('../jobs/output.js')).watch));
}

function addChanges(jobs: Command): void {
  withFilters(jobs.command('clean <queue>'))
    .description('remove finished jobs, and close their dead letters')
    .addOption(new Option('--state <state>', 'the state of the jobs').choices(STATES.slice(-3)).makeOptionMandatory())
    .option('--older-than <duration>', 'only jobs that finished at least this long ago', duration)
    .action(lazyAction(async () => (await load()).clean));
  jobs
    .command('cancel <queue> <id>')
    .description('keep a job from starting, or abort its signal if it is running')
    .action(lazyAction(async () => (await load()).cancel));
  withPayloadOptions(withFilters(jobs.command('retry <queue> [id]')))
    .description('enqueue a failed job again, optionally with a corrected payload, or all failed jobs that match')
    .option('--content-type <type>', "the content type of the new payload (default: the job's)")
    .option('--all', 'retry every failed job')
    .action(lazyAction(async () => (await import('../jobs/retry.js')).retry));
  jobs
    .command('remove <queue> <id>')
    .description('remove a finished job, and close its dead letter')
    .action(lazyAction(async () => (await load()).remove));
  jobs
    .command('run-now <queue> <id>')
    .description('end the delay of a job, or its backoff before a retry')
    .action(lazyAction(async () => (await load()).runNow));
}

function withFilters(command: Command): Command {
  return command
    .option('--kind <name>', 'only jobs of this kind')
    .option('--tenant <name>', 'only jobs of this tenant')
    .option('--set <name>', 'only members of this set');
}

function states(text: string, previous: readonly string[] = []): string[] {
  const given = text.split(',').map((state) => state.trim());
  if (given.every((state) => STATES.includes(state))) return [...new Set([...previous, ...given])];
  throw new InvalidArgumentError(`Allowed choices are ${STATES.join(', ')}.`);
}
