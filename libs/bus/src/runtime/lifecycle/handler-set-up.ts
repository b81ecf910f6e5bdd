import type { CancellationListener } from '../../calls/cancellation-listener.js';
import type { GroupPauses } from '../../pipeline/consume/group-pauses.js';
import type { HandlerConsumer } from '../../pipeline/consume/handler-consumer.js';
import type { Channels } from '../../core/channels.js';
import type { BusContext } from '../../core/context.js';
import type { Contract } from '../../core/contracts/contract.js';
import type { ChannelSpec } from '../../core/engine.js';
import type { StartPolicy } from '../../core/lifetime/start.js';
import type { AnyQueue } from '../../queues/queue-backend.js';
import type { StoreSelector } from '../../queues/store-selector.js';
import type { CodecPreparer } from '../../pipeline/send/codec-preparer.js';

export interface SetUpDependencies extends Pick<BusContext, 'engine'> {
  readonly channels: Channels;
  readonly codecs: CodecPreparer;
  readonly stores: StoreSelector;
  readonly startPolicy: StartPolicy;
  readonly cancellations: CancellationListener;
  readonly pauses: GroupPauses;
}

/** What a bus prepares at start, besides its handlers. */
export interface FurtherUses {
  readonly declared: readonly Contract[];
  /** Their stores decide which channels they need. */
  readonly queuesAtStart: () => readonly AnyQueue[];
  readonly channelsAtStart: (unopened?: readonly string[]) => readonly ChannelSpec[];
}

const NOTHING_FURTHER: FurtherUses = { declared: [], queuesAtStart: () => [], channelsAtStart: () => [] };

/** Prepares what these handlers need before they subscribe, in shared requests. A further call skips what is done. */
export async function setUpHandlers(
  deps: SetUpDependencies,
  consumers: readonly HandlerConsumer[],
  further = NOTHING_FURTHER,
): Promise<void> {
  const { engine, channels, codecs, cancellations, pauses, startPolicy } = deps;
  // In the background, each handler waits for its own external topic.
  const create = (specs: readonly ChannelSpec[]): Promise<void> =>
    channels.create(specs.filter(({ isExternal }) => !(isExternal && startPolicy.isBackground)));
  const channelsOf = (some: readonly HandlerConsumer[]): ChannelSpec[] => [
    ...some.flatMap(({ spec }) => spec.channels),
    ...pauses.channelsFor(consumers),
  ];
  // Queues are opened first, because the engine's job store owns only the channels that it has created.
  const all = openQueues(deps, consumers, further, create).then(() =>
    create([...further.channelsAtStart(), ...channelsOf(consumers)]),
  );
  // Whether a schedule needs its dead-letter channel depends on its store.
  const withoutSchedules = consumers.filter(({ spec }) => spec.source === undefined || spec.source.kinds !== undefined);
  // An engine that creates none checks all channels together, so that one error names every missing one.
  const others = engine.capabilities.createsChannels
    ? create([...further.channelsAtStart(), ...channelsOf(withoutSchedules)].filter(({ isWork }) => !isWork))
    : all;
  await Promise.all([
    all,
    codecs.start(consumers, further.declared),
    others.then(() => cancellations.listen(consumers.flatMap(({ spec }) => spec.control ?? []))),
    others.then(() => pauses.apply(consumers)),
  ]);
}

async function openQueues(
  { engine, stores }: SetUpDependencies,
  consumers: readonly HandlerConsumer[],
  further: FurtherUses,
  create: (specs: readonly ChannelSpec[]) => Promise<void>,
): Promise<void> {
  const opening = [
    ...further.queuesAtStart().map((queue) => [queue.name, stores.storeOf(queue)] as const),
    ...consumers.flatMap(({ spec }) => (spec.source ? [[spec.channel, spec.source.choose()] as const] : [])),
  ];
  if (!engine.capabilities.createsChannels) {
    const outcomes = await Promise.allSettled(opening.map(([, opened]) => opened));
    const unopened = opening.filter((_, at) => outcomes[at]!.status === 'rejected').map(([name]) => name);
    // This error names every missing channel, not only the first queue.
    if (unopened.length > 0) await create(further.channelsAtStart(unopened));
  }
  await Promise.all(opening.map(([, opened]) => opened));
}
