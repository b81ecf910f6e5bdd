import { parseArgs } from 'node:util';
import { AdjustableLogger, Broker, type LoggerLevel } from '@trunkline/broker';
import type { Logger } from '@trunkline/kernel';
import {
  NodeDisk,
  NodeNetwork,
  compression,
  crc32c,
  endWithParent,
  loadNodeSecurity,
  nodeClock,
  nodeRandom,
  processLimits,
  stderrLogger,
} from '@trunkline/platform';
import { descriptorShares } from './descriptors.js';
import { saveMemoryWithManyJobs, tuneGarbageCollector } from './garbage-collector.js';
import { FLAGS, type FlagValues, flagValues, isFileArgument } from './flags.js';
import { type HttpSettings, type Settings, readSettings } from './settings.js';
import { ShutdownSignals, exitOnSignals } from './signals.js';

// Nothing heavy is imported above: the Kafka listener is up before commander, pino or prom-client would be loaded.

/**
 * Errors that are printed without a stack trace, as are those of the file system. They are matched by name because
 * lazily loaded modules have their own classes.
 */
const OPERATOR_ERRORS = new Set(['StartFault', 'ConfigFault', 'TextFileError']);

/** How long shutdown may take after the parent process has exited. */
const ORPHAN_MS_MAX = 10_000;

/** Runs the command line. Exits with code 1 on failure. */
export function main(): void {
  if (process.env['TRUNKLINE_ENDS_WITH_PARENT'] === 'true') endWithParent(ORPHAN_MS_MAX);
  const args = process.argv.slice(2);
  // The clock's timers do not keep the process alive, and a node that waits for the voters has no socket yet.
  const keepAlive = setInterval(() => {}, 60_000);
  const command = commandOf(args);
  if (command !== run && command !== runCluster) exitOnSignals(); // Those two have their own handlers.
  command(args)
    .finally(() => clearInterval(keepAlive))
    .catch((error: unknown) => {
      const plain = error instanceof Error && (OPERATOR_ERRORS.has(error.name) || 'path' in error);
      const text = error instanceof Error ? (plain ? error.message : (error.stack ?? error.message)) : String(error);
      process.stderr.write(`trunkline-broker: ${text}\n`);
      process.exit(1);
    });
}

function commandOf([name]: readonly string[]): (args: readonly string[]) => Promise<void> {
  if (name === 'cluster') return runCluster;
  if (name === 'grow') return runGrow;
  if (name === 'settings') return runSettings;
  if (name === 'check') return runCheck;
  if (name === 'dump-log') return runDump;
  if (name === 'recover-quorum') return runRecover;
  return name === 'format' ? runFormat : run;
}

async function runGrow(args: readonly string[]): Promise<void> {
  const { runGrowCommand } = await import('./grow/command.js');
  await runGrowCommand(args);
}

async function runSettings(args: readonly string[]): Promise<void> {
  const { runSettingsCommand } = await import('./settings-command.js');
  runSettingsCommand(args);
}

async function runFormat(args: readonly string[]): Promise<void> {
  const { runFormatCommand } = await import('./format/command.js');
  await runFormatCommand(args);
}

async function runCheck(args: readonly string[]): Promise<void> {
  const { runCheckCommand } = await import('./inspect/check-command.js');
  await runCheckCommand(args);
}

async function runDump(args: readonly string[]): Promise<void> {
  const { runDumpCommand } = await import('./inspect/dump-command.js');
  await runDumpCommand(args);
}

async function runRecover(args: readonly string[]): Promise<void> {
  const { runRecoverCommand } = await import('./recovery/command.js');
  await runRecoverCommand(args);
}

async function runCluster(args: readonly string[]): Promise<void> {
  const { runClusterCommand } = await import('./cluster/command.js');
  await runClusterCommand(args);
}

async function run(args: readonly string[]): Promise<void> {
  const signals = new ShutdownSignals();
  const settings = readSettings(await readFlags(args), process.env);
  const sink = await sinkOf(settings);
  const logger = new AdjustableLogger(sink, settings.logLevel.toUpperCase() as LoggerLevel);
  for (const warning of settings.warnings) logger.warn(warning);
  const { heapBytes, descriptors } = processLimits();
  const { connectionsMax } = settings.broker.limits;
  const { sockets, httpSockets, files } = descriptorShares(descriptors, connectionsMax);
  if (sockets < connectionsMax) {
    logger.info(
      `ulimit -n is ${descriptors}, which allows ${sockets} connections; max.connections is ${connectionsMax}`,
    );
  }
  let onShutdown: ((exitCode: number) => void) | undefined;
  const broker = await Broker.start({
    config: settings.broker,
    ...settings.identity,
    resources: { heapBytes, sockets },
    disk: new NodeDisk({ descriptorsMax: files }),
    network: new NodeNetwork({ plainBytes: true }),
    security: loadNodeSecurity,
    clock: nodeClock,
    random: nodeRandom,
    logger,
    crc32c,
    compression,
    defer: setImmediate,
    onDefect: (defect) => {
      sink.error(`exiting because of an internal error: ${defect.stack ?? defect.message}`);
      process.exit(70);
    },
    onEnded: ({ name, message }) => {
      process.stderr.write(`trunkline-broker: ${message}\n`);
      onShutdown?.(name === 'NodeDecommissioned' ? 0 : 1);
    },
  });
  saveMemoryWithManyJobs(broker);
  onShutdown = (exitCode) => void broker.close().finally(() => process.exit(exitCode));
  const serve = async (wanted: HttpSettings): Promise<{ close(): Promise<void> } | undefined> => {
    const { serveHttp } = await import('./http/http-server.js');
    return serveHttp(broker, wanted, logger, httpSockets).catch(async (error: unknown) => {
      await broker.close();
      throw error;
    });
  };
  let http: { close(): Promise<void> } | undefined;
  // Before `ready`, because a supervisor may send a signal as soon as it reads that line.
  signals.started(logger, async () => {
    await Promise.all([broker.close(), http?.close()]);
  });
  // A configured HTTP address must bind, or the start fails. Kafka clients do not wait for the default one.
  if (settings.http !== 'off' && settings.http.explicit) http = await serve(settings.http);
  process.stdout.write(
    `ready ${broker.addresses.map(({ name, address }) => `${name}://${formatAddress(address)}`).join(',')}\n`,
  );
  if (settings.http !== 'off' && !settings.http.explicit) http = await serve(settings.http);
  tuneGarbageCollector();
}

/** Parses a valid command line without loading commander, which handles errors and help. */
async function readFlags(args: readonly string[]): Promise<FlagValues> {
  try {
    const options = Object.fromEntries(
      FLAGS.map(({ name, many }) => [name, { type: 'string' as const, multiple: many === true }]),
    );
    const { values, positionals } = parseArgs({ args: [...args], options, allowPositionals: true, strict: true });
    const [first, second] = positionals;
    if (first === 'start' && positionals.length <= 2) return flagValues(values, second);
    if (isFileArgument(first) && positionals.length === 1) return flagValues(values, first);
  } catch {
    // Commander finds the same error and reports it better.
  }
  const { readCommandLine } = await import('./command-line.js');
  return readCommandLine(args);
}

/** Writes every level, because clients can change the level while the broker runs. */
async function sinkOf({ logFormat }: Settings): Promise<Logger> {
  if (logFormat === 'plain') return stderrLogger('debug');
  const { jsonLogger } = await import('./json-logger.js');
  return jsonLogger('debug');
}

function formatAddress(address: Broker['addresses'][number]['address']): string {
  if ('path' in address) return `unix:${address.path}`;
  return `${address.host.includes(':') ? `[${address.host}]` : address.host}:${address.port}`;
}
