import { FailureRegistry } from '../operations/dead-letters/failure-registry.js';
import { CancellationListener } from '../calls/cancellation-listener.js';
import { Inbox } from '../calls/inbox.js';
import { CallRoutes } from '../calls/routed/call-routes.js';
import { ReplayMarks } from '../pipeline/consume/replay-marks.js';
import type { BusOptions } from '../core/options/bus-options.js';
import { BUS_OPTIONS } from '../core/options/known-bus-options.js';
import { checkArrayOptions, checkObjectOptions } from '../core/options/input-types.js';
import { checkOptionNames } from '../core/options/option-names.js';
import { Channels } from '../core/channels.js';
import { keepsJobPayloads } from '../core/messages/claims.js';
import { type BusContext, booleanOption, createContext } from '../core/context.js';
import { ShutdownDeadline } from '../core/lifetime/shutdown-deadline.js';
import { PendingOperations } from '../core/lifetime/pending-operations.js';
import { cleanUpPayloads } from '../queues/payloads/payload-cleanup.js';
import { LogStore } from '../queues/log-store/log-store.js';
import { PreparedJobRouter } from '../queues/prepared-job-router.js';
import { StoreSelector } from '../queues/store-selector.js';
import type { WorkerDependencies } from '../queues/workers/worker.js';
import { CodecPreparer } from '../pipeline/send/codec-preparer.js';
import { Delays } from '../queues/log-store/delays/delays.js';
import { MessageBuilder } from '../pipeline/send/message-builder.js';
import { OwnGroups } from '../pipeline/send/own-groups.js';
import { PayloadEncoder } from '../pipeline/send/payload-encoder.js';
import { PreparedMessages, sendOrThrow } from '../pipeline/send/prepared.js';
import { propagatedHeaders } from '../pipeline/send/propagated-headers.js';
import { RejectedSends } from '../pipeline/send/rejected-sends.js';
import { SendBatcher } from '../pipeline/send/send-batcher.js';
import { type SendOrder, createClaimOrder } from '../pipeline/send/send-order.js';
import { SendPipeline } from '../pipeline/send/send-pipeline.js';
import { SendValidator } from '../pipeline/send/send-validator.js';
import { Sender } from '../pipeline/send/sender.js';
import { EngineQueueBackend } from '../queues/job-store/engine-queue-backend.js';
import { Semaphore } from '../calls/streams/semaphore.js';
import { ErasedRuns } from '../pipeline/send/erased-runs.js';
import { Uploads } from '../pipeline/send/uploads.js';
import { FlowIds } from '../pipeline/telemetry/flow-ids.js';
import { Journal } from '../pipeline/telemetry/journal.js';
import { type TelemetrySettings, telemetrySettings } from '../pipeline/telemetry/telemetry-options.js';
import { KindReporter } from '../pipeline/telemetry/kind-reporter.js';
import type { KindsCheckpoints } from '../topics/skipped-partition.js';
import { isKindsCheckpoint } from '../topics/skipped-ranges.js';
import { CheckpointStore } from '../operations/checks/checkpoint-store.js';
import { PeerKinds } from '../topics/peer-kinds.js';
import type { jobEvents } from '../queues/job-store/watches/job-events.js';
import { awaitImport } from '../queues/moves/job-import.js';
import { afterMigration } from '../queues/moves/migrated-schedule.js';
import { Leftovers } from '../queues/moves/leftovers.js';
import { EventsOfEitherStore } from '../queues/moves/logged-job-events.js';
import { engineFor } from '../core/engine-roles.js';
import { StartPolicy } from '../core/lifetime/start.js';
import { LossMonitor } from '../operations/checks/loss-monitor.js';
import { SendQueues } from '../core/lifetime/send-queues.js';

/** The long-lived components of one bus, together with its context. */
export interface Components extends BusContext {
  readonly startPolicy: StartPolicy;
  readonly sendQueues: SendQueues;
  readonly channels: Channels;
  readonly shutdownDeadline: ShutdownDeadline;
  /** What the application waits for, apart from sends and calls. */
  readonly operations: PendingOperations;
  /** The waits of sends for a codec, the claim store or a queue's store. */
  readonly sendSteps: PendingOperations;
  readonly batcher: SendBatcher;
  readonly rejectedSends: RejectedSends;
  readonly codecs: CodecPreparer;
  readonly encoder: PayloadEncoder;
  readonly claimOrder: SendOrder;
  /** Undefined unless `validateOnSend` is set. */
  readonly validator: SendValidator | undefined;
  readonly sendPipeline: SendPipeline;
  readonly delays: Delays;
  readonly losses: LossMonitor;
  readonly sender: Sender;
  readonly ownGroups: OwnGroups;
  readonly peerKinds: PeerKinds;
  readonly kindReporter: KindReporter;
  readonly kindsCheckpoints: KindsCheckpoints;
  readonly replayMarks: ReplayMarks;
  readonly logStore: LogStore;
  readonly stores: StoreSelector;
  readonly leftovers: Leftovers;
  readonly jobEvents: typeof jobEvents;
  readonly cleanUpPayloads: WorkerDependencies['cleanUpPayloads'];
  readonly failures: FailureRegistry;
  readonly router: PreparedJobRouter;
  readonly prepared: PreparedMessages;
  readonly inbox: Inbox;
  /** Receives the reports of draining groups. It is beside the pauses, where every member can write. */
  readonly drainInbox: Inbox;
  readonly routes: CallRoutes;
  readonly cancellations: CancellationListener;
  /** Limits the streams and uploads that this process responds to. */
  readonly streamSlots: Semaphore;
  readonly telemetry: TelemetrySettings;
  readonly flowIds: FlowIds;
  readonly erasedRuns: ErasedRuns;
  readonly uploads: Uploads;
  /** Undefined unless `journal` is set. */
  readonly journal: Journal | undefined;
}

function withStartUp(
  context: BusContext,
  options: BusOptions,
): BusContext & Pick<Components, 'startPolicy' | 'sendQueues' | 'rejectedSends'> {
  const isWanted = booleanOption('connectInBackground', options.connectInBackground);
  const startPolicy = new StartPolicy(context, isWanted && context.engine.capabilities.retriableStart === true);
  const rejectedSends = new RejectedSends(context);
  return { ...context, startPolicy, rejectedSends, sendQueues: new SendQueues(context, rejectedSends.record) };
}

function shutdownComponents(context: BusContext): Pick<Components, 'shutdownDeadline' | 'operations' | 'sendSteps'> {
  const shutdownDeadline = new ShutdownDeadline(context);
  return { shutdownDeadline, operations: new PendingOperations(), sendSteps: new PendingOperations() };
}

function sendComponents(
  context: BusContext & Pick<Components, 'sendSteps'>,
  options: BusOptions,
): Pick<
  Components,
  | 'encoder'
  | 'claimOrder'
  | 'validator'
  | 'codecs'
  | 'flowIds'
  | 'sendPipeline'
  | 'ownGroups'
  | 'erasedRuns'
  | 'uploads'
> {
  const { engine, clock, limits, sendSteps } = context;
  const validates = booleanOption('validateOnSend', options.validateOnSend);
  const validator = validates ? new SendValidator(clock, limits) : undefined;
  const codecs = new CodecPreparer(limits, sendSteps);
  const hasFlowIds = booleanOption('flowIds', options.flowIds ?? true);
  const flowIds = new FlowIds(engine.capabilities, limits, hasFlowIds, propagatedHeaders(options.propagateHeaders));
  const sendPipeline = new SendPipeline({ ...context, flowIds, validator, codecs });
  const [encoder, claimOrder] = [new PayloadEncoder(context), createClaimOrder(context)];
  const [erasedRuns, uploads, ownGroups] = [
    new ErasedRuns({ ...context, flowIds }),
    new Uploads(context),
    new OwnGroups(),
  ];
  return { encoder, claimOrder, validator, codecs, flowIds, sendPipeline, erasedRuns, uploads, ownGroups };
}

/** Wires a bus together. Only `Bus` sees the whole result; every other class declares the members that it uses. */
export function createComponents(options: BusOptions): Components {
  checkOptionNames('Bus', options, BUS_OPTIONS);
  checkObjectOptions('Bus', options, ['claims', 'clock', 'random']);
  checkArrayOptions('Bus', options, ['interceptors', 'sendInterceptors']);
  const base = withStartUp(createContext(options), options);
  const context = { ...base, ...shutdownComponents(base), losses: new LossMonitor(base) };
  const { engine, limits } = context;
  const channels = new Channels(engine);
  const batcher = new SendBatcher(engine, limits, context.rejectedSends.record);
  const steps = sendComponents(context, options);
  const builder = new MessageBuilder({ ...context, ...steps });
  const delays: Delays = new Delays({ ...context, channels, batcher, toJobStore: (...job) => leftovers.copy(...job) });
  const telemetry = telemetrySettings(options);
  const sender = new Sender({ ...context, ...steps, channels, builder, batcher, delays });
  const failures: FailureRegistry = new FailureRegistry(() => ({ ...context, channels, stores }));
  const sending = { ...context, ...steps, failures, channels, batcher, sender };
  const logStore = new LogStore({ ...sending, delays, canMigrate: (queue) => stores.canMigrate(queue) });
  const onWorker: Leftovers['watch'] = (queue, store) => leftovers.watch(queue, store);
  const stores: StoreSelector = new StoreSelector({
    ...context,
    channels,
    logStore,
    awaitImport: awaitImport.bind(undefined, { ...context, logStore }),
    afterMigration: afterMigration.bind(undefined, context),
    serverStore: (channel, stored) =>
      new EngineQueueBackend({ ...sending, onWorker, sendFinal: (job) => sendOrThrow(prepared, job) }, channel, stored),
  });
  const leftovers: Leftovers = new Leftovers({ ...context, logStore, delays, stores });
  const events = new EventsOfEitherStore({ ...context, channels, stores });
  const router = new PreparedJobRouter(context, channels, stores);
  const trackedRoutesOf = logStore.tracked.routesOf.bind(logStore.tracked);
  const prepared = new PreparedMessages({ ...sending, router, trackedRoutesOf });
  const inbox = new Inbox({ ...context, channels });
  const home = engineFor(engine, 'topics');
  return {
    ...sending,
    leftovers,
    jobEvents: events.of.bind(events),
    delays,
    replayMarks: new ReplayMarks(),
    peerKinds: new PeerKinds({ ...context, telemetry }),
    kindReporter: new KindReporter({ ...context, telemetry }),
    kindsCheckpoints: new CheckpointStore(context, { isValid: isKindsCheckpoint, isBestEffort: false }),
    logStore,
    stores,
    cleanUpPayloads: keepsJobPayloads(context)
      ? cleanUpPayloads.bind(undefined, { ...context, stores, logStore, delays })
      : undefined,
    router,
    prepared,
    inbox,
    drainInbox: home === engine ? inbox : new Inbox({ ...context, engine: home, channels: new Channels(home) }),
    routes: new CallRoutes({ ...context, onLateReply: (frame) => inbox.countLate(frame) }),
    cancellations: new CancellationListener(context),
    streamSlots: new Semaphore(limits.maxOpenStreams),
    telemetry,
    journal: telemetry.journal && new Journal(context, telemetry.journal),
  };
}
