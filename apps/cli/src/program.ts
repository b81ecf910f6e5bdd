import { Command, Option } from 'commander';
import { addAsyncApi } from './commands/asyncapi.js';
import { addBackup } from './commands/backup.js';
import { addCalls } from './commands/calls.js';
import { addChecks } from './commands/checks.js';
import { addCluster, addQuorum, addReassign } from './commands/cluster.js';
import { addCompletion } from './commands/completion.js';
import { addConsole } from './commands/console.js';
import { addContexts } from './commands/contexts.js';
import { addDead } from './commands/dead.js';
import { addDev } from './commands/dev.js';
import { addGroups } from './commands/groups.js';
import { addJobs } from './commands/jobs.js';
import { explainMistypedCommands } from './commands/mistyped.js';
import { addPlan } from './commands/plan.js';
import { addQueues } from './commands/queues.js';
import { addRecords } from './commands/records.js';
import { addAcls, addQuotas, addUsers } from './commands/security.js';
import { addSchedules } from './commands/schedules.js';
import { addSets } from './commands/sets.js';
import { addTenants } from './commands/tenants.js';
import { addTopics } from './commands/topics.js';
import { addTransactions } from './commands/transactions.js';
import { attachHost, duration } from './commands/run.js';
import type { Host } from './core/host.js';
import { VERSION } from './version.js';

const TIMEOUT_MS = 30_000;

/** The commands, in the order in which the help lists them. */
const COMMANDS = [
  addDev,
  addConsole,
  addTopics,
  addGroups,
  addTransactions,
  addRecords,
  addCalls,
  addQueues,
  addJobs,
  addTenants,
  addSets,
  addSchedules,
  addDead,
  addUsers,
  addAcls,
  addQuotas,
  addCluster,
  addQuorum,
  addReassign,
  addBackup,
  addChecks,
  addAsyncApi,
  addPlan,
  addContexts,
  addCompletion,
];

/** Defines all commands and options. A command's implementation is loaded only when it runs. */
export function createProgram(host: Host = process): Command {
  const program = new Command('trunkline');
  attachHost(program, host);
  program
    .description('Manage the topics, groups, queues and calls of a Trunkline or Kafka cluster, or of a bus on Redis')
    .version(VERSION, '--version', 'print the version')
    .exitOverride()
    .showHelpAfterError('(add --help for usage)')
    .configureHelp({ showGlobalOptions: true })
    .option(
      '-b, --brokers <host:port,...>',
      'brokers, redis://host:port, or both (default: TRUNKLINE_BROKERS, the current context, or 127.0.0.1:9092)',
    )
    .option('-c, --context <name>', 'use a context saved with "trunkline context set"')
    .option('--command-config <file>', 'connect with the settings of a Kafka client.properties file')
    .addOption(new Option('-o, --output <format>', 'output format').choices(['table', 'json']).default('table'))
    .addOption(
      new Option('--timeout <duration>', 'how long to wait for a response')
        .argParser(duration)
        .default(TIMEOUT_MS, '30s'),
    )
    .option('-y, --yes', 'do not ask before deleting or permanently changing something');
  for (const add of COMMANDS) add(program);
  explainMistypedCommands(program);
  return program;
}
