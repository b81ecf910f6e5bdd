import { once } from 'node:events';
import { type ConsoleServer, type ConsoleServerOptions, startConsoleServer } from '@trunkline/console';
import { stderrLogger } from '@trunkline/platform';
import { CliError } from '../core/errors.js';
import type { Session } from '../core/session.js';
import { withoutCredentials } from '../core/target.js';
import { tokenFromEnvironment, tokenFromFile } from './token.js';

export interface ConsoleOptions {
  readonly port: number;
  readonly host: string;
  readonly allowedHost?: readonly string[];
  readonly readOnly?: boolean;
  readonly redact?: readonly string[];
  readonly tokenFile?: string;
  readonly sharedTopicPrefix?: string;
}

export async function serveConsole(session: Session, options: ConsoleOptions): Promise<void> {
  const { shutdown, print, signal } = session;
  const { port, host, allowedHost: allowedHosts, readOnly, tokenFile, sharedTopicPrefix } = options;
  shutdown.interruptedCode = 0; // Ctrl-C is the normal way to stop.
  const token = tokenFile === undefined ? undefined : await tokenFromFile(tokenFile);
  const { brokers } = await session.target();
  const { loginUrl } = await listen(session, '--port', {
    bus: await session.bus(),
    engine: await session.engine(),
    target: brokers.map((broker) => withoutCredentials(broker).replace(/\?.*/, '')).join(', '),
    allowedHostsOption: '--allowed-host',
    allowedHosts,
    sharedTopicPrefix,
    readOnly,
    redact: options.redact,
    token,
    host,
    port,
  });
  print.result({ url: loginUrl }, () => `ready ${loginUrl}`);
  if (!signal.aborted) await once(signal, 'abort');
}

/** Serves the console until the command ends. `portOption` is named in the error for a port that is in use. */
export async function listen(
  session: Session,
  portOption: string,
  options: ConsoleServerOptions,
): Promise<ConsoleServer> {
  const token = options.token ?? tokenFromEnvironment(session.host.env);
  const logger = stderrLogger('info', session.host.stderr);
  try {
    const server = await startConsoleServer({ ...options, token, logger });
    session.shutdown.addCleanup(() => server.close());
    return server;
  } catch (reason) {
    if ((reason as NodeJS.ErrnoException).code !== 'EADDRINUSE') throw reason;
    const advice = `choose another with ${portOption}, or any free port with ${portOption} 0`;
    throw new CliError(`port ${options.port} is in use; ${advice}`, { cause: reason });
  }
}
