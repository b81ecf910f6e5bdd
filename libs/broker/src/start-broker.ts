import { SUPPORTED_FEATURES } from '@trunkline/broker-metadata';
import { resourceLimits } from './config/resource-limits.js';
import type { HangDetectingDisk } from './directories/hang-detecting-disk.js';
import { HANDLERS } from './handler-table.js';
import { joinCluster } from './node/join-cluster.js';
import { CloseStack } from './core/close-stack.js';
import type { BrokerComponents } from './components.js';
import { guardedHandlers } from './handlers/authorization/guarded-handlers.js';
import { meterOf } from './quotas/request-meter.js';
import { verifyOwnDirectoryId, watchQuorum, startAutoJoin } from './node/quorum-lifecycle.js';
import { Authentication } from './security/authentication/authentication.js';
import { type BoundListener, bindListeners, endPointsOf } from './server/bind-listeners.js';
import { largestFrameBytes } from './server/load-shedding.js';
import { MemoryBudget } from './server/memory-budget.js';
import { Router } from './server/router.js';
import { Server } from './server/server.js';
import { StartFault, directoryError } from './core/start-fault.js';
import type { BrokerOptions } from './broker-options.js';
import { type OpenComponents, openComponents } from './open-components.js';

type StartOptions = BrokerOptions & { readonly device: HangDetectingDisk };

/** A broker that serves its listeners. */
export interface StartedBroker {
  readonly components: BrokerComponents;
  readonly server: Server;
  readonly addresses: readonly BoundListener[];
}

/** Opens the components, binds the listeners, joins the cluster and serves. `closeStack` undoes each step. */
export async function startBroker(options: StartOptions, closeStack: CloseStack): Promise<StartedBroker> {
  const { config, network, clock, logger, device } = options;
  for (const warning of config.warnings ?? []) logger.warn(warning);
  const handlers = options.handlers ?? HANDLERS;
  const authentication = new Authentication(options);
  closeStack.add(async () => authentication.close());
  await authentication.open();
  const onDefect = options.onDefect ?? throwLater;
  const secured = { ...options, onDefect, network: authentication.peerNetwork, authentication };
  const { components, dataPath, links, missing } = await openComponents(secured, handlers, closeStack).catch(
    (error: unknown) => {
      throw error instanceof StartFault ? error : directoryError(config.dataDir, error);
    },
  );
  const { delayed, groups, metrics, authorizer, quotas } = components;
  const router = new Router({
    handlers: authorizer === undefined ? handlers : guardedHandlers(handlers, authorizer),
    components,
    meterOf: quotas && ((handler, request, context) => meterOf(quotas, handler, request, context)),
    clock,
    metrics,
    logger,
    onDefect,
    hasNodes: !config.cluster.isAlone,
    requestHeapBytesMax: config.limits.requestHeapBytesMax,
    heap: new MemoryBudget(resourceLimits(config, options.resources).queuedRequestHeapBytesMax),
  });
  const server = new Server({
    router,
    limits: config.limits,
    metrics,
    network,
    clock,
    logger,
    responses: components.fetches.memory,
    scheduler: components.scheduler,
    frameBytesMax: () => largestFrameBytes(components.metadata.image, config),
    socketsMax: options.resources?.sockets,
    quotas,
    relays: components.relays,
  });
  closeStack.add(() => server.drain());
  closeStack.add(async () => delayed.stop()); // Parked fetches would hold up the drain.
  closeStack.add(() => components.replicas.stopOpening()); // So would requests that wait for logs to open.
  closeStack.add(async () => groups.drain()); // So would group members that wait for a rebalance.
  closeStack.add(async () => components.suspects?.close());
  closeStack.add(async () => components.transactions.drain());
  closeStack.add(async () => components.jobSessions.drain());
  closeStack.add(async () => components.calls.close());
  closeStack.add(() => server.stopListening());
  const addresses = await bindListeners(server, config, (name) => authentication.listener(name));
  if (config.cluster.isAlone) {
    await startAlone({ components, dataPath, missing }, addresses, closeStack);
  } else {
    const isDiskHung = (): boolean => device.hungPath !== undefined;
    const lifecycle = { components, disk: options.disk, isDiskHung, closeStack, onEnded: options.onEnded };
    server.serveNodes();
    watchQuorum(lifecycle);
    await verifyOwnDirectoryId(components);
    await joinCluster({ ...lifecycle, dataPath, links, endPoints: endPointsOf(addresses, config) });
    await startAutoJoin(lifecycle);
  }
  await dataPath.setAsideStrays();
  authentication.useCredentialsOf(components.metadata);
  server.serve();
  components.replicas.openInBackground();
  return { components, server, addresses };
}

/** Registers a single-node broker with its own controller, and arranges for its shutdown to be recorded. */
async function startAlone(
  { components, dataPath, missing }: Omit<OpenComponents, 'links'>,
  addresses: readonly BoundListener[],
  closeStack: CloseStack,
): Promise<void> {
  const { metadata, config, random, directories } = components;
  const cleanStop = dataPath.findLosses(missing).length === 0 ? dataPath.lastStop : undefined;
  const registered = metadata.submit((controller) =>
    controller.registerBroker({
      brokerId: config.nodeId,
      incarnationId: random.uuid(),
      endPoints: endPointsOf(addresses, config),
      features: SUPPORTED_FEATURES,
      rack: config.rack,
      logDirs: directories.online.map(({ id }) => id),
      previousBrokerEpoch: BigInt(cleanStop?.brokerEpoch ?? -1),
    }),
  );
  const enabled = metadata.submit((controller) => controller.enableAutomaticFeatures());
  const [{ brokerEpoch }] = await Promise.all([registered, enabled]);
  closeStack.add(() => metadata.submit((controller) => controller.beginBrokerShutdown(config.nodeId, brokerEpoch)));
  dataPath.startCheckpoints();
  dataPath.startDirectoryReports();
}

/** Throws outside any handler, which by default terminates the process. */
function throwLater(defect: Error): void {
  queueMicrotask(() => {
    throw defect;
  });
}
