import { parseArgs } from 'node:util';
import { setFlagsFromString } from 'node:v8';
import { Broker } from '@trunkline/broker';
import type { Logger } from '@trunkline/kernel';
import {
  NodeDisk,
  NodeNetwork,
  compression,
  crc32c,
  endWithParent,
  nodeClock,
  nodeRandom,
  processLimits,
  stderrLogger,
} from '@trunkline/platform';
import { descriptorShares } from './descriptors.js';
import { FLAGS, type FlagValues, flagValues, isFileArgument } from './flags.js';
import { type HttpSettings, type Settings, readSettings } from './settings.js';

// Nothing heavy is imported above: the Kafka listener is up before commander, pino or prom-client would be loaded.

/** Sentences for whoever started the broker; told by name, because lazily loaded parts have classes of their own. */
const FAULTS = new Set(['StartFault', 'ConfigFault', 'TextFileError']);

/** How long closing may take once the demo that started us is gone, ms. */
const ORPHAN_MS_MAX = 10_000;

/** Starts the broker that the command line describes, and ends the process with code 1 when that cannot be. */
export function main(): void {
  giveReceivedBytesRoom();
  if (process.env['TRUNKLINE_ENDS_WITH_PARENT'] === 'true') endWithParent(ORPHAN_MS_MAX);
  const args = process.argv.slice(2);
  commandOf(args)(args).catch((error: unknown) => {
    const plain = error instanceof Error && FAULTS.has(error.name);
    const text = error instanceof Error ? (plain ? error.message : (error.stack ?? error.message)) : String(error);
    process.stderr.write(`trunkline-broker: ${text}\n`);
    process.exit(1);
  });
}

/**
 * What comes in from sockets lies outside of V8's heap. Counted against the limit of our small heap, as is the default,
 * it makes V8 collect everything after each 25 MB received: a fifth of the time of a busy broker. Left to itself V8 also lets
 * so small a heap grow by little between full collections; at three times what lives, the young ones free those bytes
 * first (2 full collections instead of 14 in five busy seconds, for 20 MB more). The flags are V8's own and not promised
 * to stay, so they are set only where they were tried.
 */
function giveReceivedBytesRoom(): void {
  if (!process.versions.node.startsWith('24.')) return;
  setFlagsFromString('--external-memory-accounted-in-global-limit');
  setFlagsFromString('--heap-growing-percent=200');
}

function commandOf([name]: readonly string[]): (args: readonly string[]) => Promise<void> {
  if (name === 'cluster') return runCluster;
  if (name === 'settings') return runSettings;
  return name === 'format' ? runFormat : run;
}

async function runSettings(args: readonly string[]): Promise<void> {
  const { runSettingsCommand } = await import('./settings-command.js');
  runSettingsCommand(args);
}

async function runFormat(args: readonly string[]): Promise<void> {
  const { runFormatCommand } = await import('./format/command.js');
  await runFormatCommand(args);
}

async function runCluster(args: readonly string[]): Promise<void> {
  const { runClusterCommand } = await import('./cluster/command.js');
  await runClusterCommand(args);
}

async function run(args: readonly string[]): Promise<void> {
  const settings = readSettings(await readFlags(args), process.env);
  const logger = await loggerOf(settings);
  for (const warning of settings.warnings) logger.warn(warning);
  const { heapBytes, descriptors } = processLimits();
  const { connectionsMax } = settings.broker.limits;
  const { sockets, httpSockets, files } = descriptorShares(descriptors, connectionsMax);
  if (sockets < connectionsMax) {
    logger.info(
      `ulimit -n is ${descriptors}, which allows ${sockets} connections; max.connections is ${connectionsMax}`,
    );
  }
  let ended: (() => void) | undefined;
  const broker = await Broker.start({
    config: settings.broker,
    resources: { heapBytes, sockets },
    disk: new NodeDisk({ descriptorsMax: files }),
    network: new NodeNetwork(),
    clock: nodeClock,
    random: nodeRandom,
    logger,
    crc32c,
    compression,
    defer: setImmediate,
    onDefect: (defect) => {
      logger.error(`a defect ends this broker: ${defect.stack ?? defect.message}`);
      process.exit(70);
    },
    onEnded: ({ message }) => {
      process.stderr.write(`trunkline-broker: ${message}\n`);
      ended?.();
    },
  });
  ended = () => void broker.close().finally(() => process.exit(1));
  const serve = async (wanted: HttpSettings): Promise<{ close(): Promise<void> } | undefined> => {
    const { serveHttp } = await import('./http/http-server.js');
    return serveHttp(broker, wanted, logger, httpSockets).catch(async (error: unknown) => {
      await broker.close();
      throw error;
    });
  };
  let http: { close(): Promise<void> } | undefined;
  // Before `ready`, because a supervisor may send a signal as soon as it reads that line.
  endWithSignals(logger, async () => {
    await Promise.all([broker.close(), http?.close()]);
  });
  // Where somebody insists on a port for HTTP, the start fails with it; else Kafka clients do not wait for HTTP.
  if (settings.http !== 'off' && settings.http.explicit) http = await serve(settings.http);
  process.stdout.write(
    `ready ${broker.addresses.map(({ name, address }) => `${name}://${shown(address)}`).join(',')}\n`,
  );
  if (settings.http !== 'off' && !settings.http.explicit) http = await serve(settings.http);
}

/** The quick way for a command line that is right; commander for all others, and for help. */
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
    // Whatever is wrong, commander finds it too, and says it better.
  }
  const { readCommandLine } = await import('./command-line.js');
  return readCommandLine(args);
}

async function loggerOf({ logFormat, logLevel }: Settings): Promise<Logger> {
  if (logFormat === 'plain') return stderrLogger(logLevel);
  const { jsonLogger } = await import('./json-logger.js');
  return jsonLogger(logLevel);
}

/** The first signal closes in order and ends with code 0; a second one ends at once. */
function endWithSignals(logger: Logger, close: () => Promise<void>): void {
  let ending = false;
  const end = (signal: NodeJS.Signals): void => {
    if (ending) process.exit(1);
    ending = true;
    logger.info(`${signal}: closing`);
    close().then(
      () => process.exit(0),
      (error: unknown) => {
        logger.error(`closing failed: ${String(error)}`);
        process.exit(1);
      },
    );
  };
  process.on('SIGTERM', end);
  process.on('SIGINT', end);
}

function shown(address: Broker['addresses'][number]['address']): string {
  if ('path' in address) return `unix:${address.path}`;
  return `${address.host.includes(':') ? `[${address.host}]` : address.host}:${address.port}`;
}
