import { Bus } from '@trunkline/bus';
import { type Route, consoleRoutes, startConsoleServer } from '@trunkline/console';
import { kafka } from '@trunkline/engine-kafka';
import { nodeClock, nodeRandom, stderrLogger } from '@trunkline/platform';
import { type DemoConfig, brokerAddresses } from './config.js';

export interface DemoConsole {
  readonly loginUrl: string;
  close(): Promise<void>;
}

/** Serves the console for the demo's brokers. `onFirstUse` is called when a screen is first opened. */
export async function startConsole(config: DemoConfig, port: number, onFirstUse: () => void): Promise<DemoConsole> {
  const brokers = brokerAddresses(config);
  const engine = kafka({ brokers });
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
    target: brokers.join(','),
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
