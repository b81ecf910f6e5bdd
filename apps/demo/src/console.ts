import { Bus } from '@trunkline/bus';
import { type Route, consoleRoutes, startConsoleServer } from '@trunkline/console';
import { kafka } from '@trunkline/engine-kafka';
import { nodeClock, nodeRandom, stderrLogger } from '@trunkline/platform';
import type { DemoConfig } from './config.js';

export interface DemoConsole {
  readonly loginUrl: string;
  close(): Promise<void>;
}

/** Serves the console for the demo's broker. `onFirstUse` is called when a screen is first opened. */
export async function startConsole(config: DemoConfig, port: number, onFirstUse: () => void): Promise<DemoConsole> {
  const target = `${config.host}:${config.brokerPort}`;
  const engine = kafka({ brokers: [target] });
  const bus = new Bus({ service: 'console', engine, clock: nodeClock, random: nodeRandom, announcements: false });
  await bus.start();
  let isUsed = false;
  const reportingUse = <Each extends Route>(route: Each): Each => ({
    ...route,
    handle(request: Parameters<Route['handle']>[0]) {
      if (!isUsed) onFirstUse();
      isUsed = true;
      return route.handle(request);
    },
  });
  const server = await startConsoleServer({
    bus,
    engine,
    target,
    host: config.host,
    port,
    mayChangePort: config.consolePort === undefined,
    logger: stderrLogger(),
    routes: (context) => consoleRoutes(context).map(reportingUse),
  });
  return {
    loginUrl: server.loginUrl,
    async close() {
      await server.close();
      await bus.close();
    },
  };
}
