import { once } from 'node:events';
import { Bus } from '@trunkline/bus';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { nodeClock, nodeRandom, shellHints } from '@trunkline/platform';
import { listen } from '../console/console.js';
import { CONSOLE_PORT } from '../console/port.js';
import { CliError } from '../core/errors.js';
import type { Session } from '../core/session.js';
import { escapeControls } from '../core/table.js';
import { DEFAULT_BROKER } from '../core/target.js';
import { startSample } from './sample.js';

export interface DevOptions {
  readonly port: number;
  readonly consolePort?: number;
  readonly dataDir?: string;
}

export async function dev(session: Session, options: DevOptions): Promise<void> {
  const { shutdown, print, signal } = session;
  shutdown.interruptedCode = 0; // Ctrl-C is the normal way to stop.
  const broker = await startBroker(options);
  shutdown.addCleanup(() => broker.close());
  const sample = await startSample(broker.engine(), (line) => print.note(escapeControls(line)));
  shutdown.addCleanup(() => sample.close());
  const { bootstrap } = broker;
  const engine = broker.engine();
  const bus = new Bus({ service: 'console', engine, clock: nodeClock, random: nodeRandom, announcements: false });
  shutdown.addCleanup(() => bus.close());
  await bus.start();
  const { loginUrl } = await listen(session, '--console-port', {
    bus,
    engine,
    target: bootstrap,
    port: options.consolePort ?? CONSOLE_PORT,
    mayChangePort: options.consolePort === undefined,
  });
  const text = `ready ${bootstrap}\nconsole ${loginUrl}\n\n${exampleCommands(bootstrap)}`;
  print.result({ brokers: bootstrap, console: loginUrl }, () => text);
  if (!signal.aborted) await once(signal, 'abort');
}

async function startBroker({ port, dataDir }: DevOptions): Promise<EmbeddedBroker> {
  const listeners = `PLAINTEXT://127.0.0.1:${port}`;
  try {
    return await EmbeddedBroker.start({ listeners, ...(dataDir === undefined ? { memory: true } : { dataDir }) });
  } catch (reason) {
    if (!isAddressInUse(reason)) throw reason;
    throw new CliError(`port ${port} is in use; choose another with --port, or any free port with --port 0`);
  }
}

function isAddressInUse(reason: unknown): boolean {
  if (typeof reason !== 'object' || reason === null) return false;
  return Reflect.get(reason, 'code') === 'EADDRINUSE' || isAddressInUse(Reflect.get(reason, 'cause'));
}

/** Example commands for each messaging pattern. */
export function exampleCommands(bootstrap: string): string {
  const { terminal, setVariable, quote } = shellHints;
  const setup = bootstrap === DEFAULT_BROKER ? '' : `\n  ${setVariable} TRUNKLINE_BROKERS=${bootstrap}\n`;
  return `A sample service is running and logs each message here. Try these in another ${terminal}.
If trunkline is not on your PATH, put "npm exec --no --" before each.
${setup}
Topic: every subscribing service gets each event
  trunkline produce sample.events ${quote('{"order":1}')}
  trunkline tail sample.ticks -f

Queue: one worker runs each job, and a failed job becomes a dead letter
  trunkline produce sample.jobs ${quote('{"to":"ada"}')} ${quote('{"fail":true}')}
  trunkline queues list
  trunkline dead show sample.jobs

Call: a request gets one response, or a stream
  trunkline request sample.hello ${quote('{"name":"Ada"}')}
  trunkline request sample.count 3 --stream

Press Ctrl-C to stop.`;
}
