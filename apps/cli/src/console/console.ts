import { once } from 'node:events';
import { type ConsoleServer, type ConsoleServerOptions, startConsoleServer } from '@trunkline/console';
import { stderrLogger } from '@trunkline/platform';
import type { Session } from '../core/session.js';
import { withoutCredentials } from '../core/target.js';
import { serveMetrics } from './metrics-server.js';
import { portError } from './port.js';
import { tokenFromEnvironment, tokenFromFile } from './token.js';

export interface ConsoleOptions {
  readonly port: number;
  readonly host: string;
  readonly metricsPort?: number;
  readonly allowedHost?: readonly string[];
  readonly readOnly?: boolean;
  readonly redact?: readonly string[];
  readonly tokenFile?: string;
  readonly sharedTopicPrefix?: string;
}

export async function serveConsole(session: Session, options: ConsoleOptions): Promise<void> {
  const { shutdown, print, signal } = session;
  const { port, host, metricsPort, allowedHost: allowedHosts, readOnly, tokenFile, sharedTopicPrefix } = options;
  shutdown.interruptedCode = 0; // Ctrl-C is the normal way to stop.
  const token = tokenFile === undefined ? undefined : await tokenFromFile(tokenFile);
  const { brokers } = await session.target();
  const bus = await session.bus();
  const metrics = metricsPort === undefined ? undefined : await serveMetrics(session, host, metricsPort);
  const { loginUrl } = await listen(session, '--port', {
    bus,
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
    registries: metrics === undefined ? [] : [metrics.registry],
  });
  const metricsUrl = metrics && `http://${new URL(loginUrl).hostname}:${metrics.port}/metrics`;
  if (metricsUrl !== undefined) print.note(`metrics ${metricsUrl}`);
  print.result({ url: loginUrl, metricsUrl }, () => `ready ${loginUrl}`);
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
    throw portError(reason, options.port, portOption);
  }
}
