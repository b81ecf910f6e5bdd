import { Announcer } from '../operations/announcements/announcer.js';
import { BusStatus } from './bus-status.js';
import { Caller } from '../calls/caller.js';
import type { Components } from './components.js';
import { GroupPauses } from '../pipeline/consume/group-pauses.js';
import { HandlerRegistry } from '../pipeline/consume/handler-registry.js';
import type { BusOptions } from '../core/options/bus-options.js';
import type { PlanOptions, ResourcePlan } from '../core/port/resources.js';
import { JobFeatures } from '../queues/job-store/job-features.js';
import { JobAccess } from '../queues/tracked/job-access.js';
import { BackgroundTasks } from './lifecycle/background-tasks.js';
import { Lifecycle } from './lifecycle/lifecycle.js';
import { Shutdown } from './lifecycle/shutdown.js';
import { addShutdownSteps } from './lifecycle/shutdown-steps.js';
import { UnmetOptions } from '../operations/plan/unmet-options.js';
import { OutboxRouter } from './outbox/outbox-router.js';
import { addOutboxSteps } from './outbox/outbox-shutdown.js';
import { Declarations } from '../operations/plan/declarations.js';
import { planResources } from '../operations/plan/plan.js';
import { type UseSources, channelsAtStart, queuesAtStart, useSources } from '../operations/plan/uses.js';
import { Registrar } from './registrar.js';
import { Sends } from './sends.js';
import { MisplacedChannels } from '../operations/checks/misplaced-channels.js';

/** The objects that the methods of `Bus` delegate to. */
export interface Assembly {
  readonly registrar: Registrar;
  readonly sends: Sends;
  readonly caller: Caller;
  readonly jobs: JobAccess;
  readonly features: JobFeatures;
  readonly declarations: Declarations;
  readonly lifecycle: Lifecycle;
  readonly tasks: BackgroundTasks;
  readonly status: BusStatus;
  readonly outbox: OutboxRouter | undefined;
  readonly plan: (options: PlanOptions) => ResourcePlan;
}

/** Builds the features of a bus on its shared components, and gives the lifecycle what it must start and stop. */
export function assemble(
  components: Components,
  bus: ConstructorParameters<typeof Announcer>[1],
  options: Pick<BusOptions, 'outbox'>,
): Assembly {
  const { losses } = components;
  const registry: HandlerRegistry = new HandlerRegistry(
    components.service,
    () => lifecycle,
    (consumer) => {
      losses.watch(consumer);
      unmet.watch(consumer);
    },
  );
  const { consumers } = registry;
  const beforeSend: Lifecycle['beforeSend'] = (contract, deadline) => lifecycle.beforeSend(contract, deadline);
  const pauses = new GroupPauses(components, () => consumers.values());
  const declarations = new Declarations(components);
  const unmet = new UnmetOptions(components, declarations);
  const caller = new Caller(components, beforeSend);
  const outbox =
    options.outbox === undefined ? undefined : new OutboxRouter({ ...components, beforeSend }, options.outbox, bus);
  const features = new JobFeatures(components, beforeSend, outbox);
  const jobs = new JobAccess(components, (queue) => lifecycle.connectionFor(queue), features, outbox);
  const registrar = new Registrar(components, registry);
  const { requests, streams } = caller;
  const { subscriptions, disabledHandlers } = registrar;
  const sources = (unopened?: readonly string[]): UseSources =>
    useSources({ ...components, declarations }, consumers.values(), unopened);
  const tasks = new BackgroundTasks();
  const managed = {
    tasks,
    outbox,
    consumers,
    declared: declarations.sends,
    queuesAtStart: () => queuesAtStart(sources()),
    channelsAtStart: (unopened?: readonly string[]) => channelsAtStart(sources(unopened)),
    pauses,
    losses,
    checks: [new MisplacedChannels(components, () => consumers.values()), unmet],
    callers: [requests, streams],
    jobs,
    discovery: subscriptions.discovery,
    announcer: new Announcer(components, bus, consumers),
    shutdown: new Shutdown(components, consumers, subscriptions.discovery),
  };
  if (outbox) addOutboxSteps(managed.shutdown, components.shutdownDeadline, outbox);
  addShutdownSteps(managed.shutdown, components, managed);
  const lifecycle: Lifecycle = new Lifecycle({ ...components, pauses }, managed);
  const observed = { ...managed, checks: [...managed.checks, tasks], requests, streams, subscriptions, declarations };
  const status = new BusStatus(components, { ...observed, disabledHandlers }, lifecycle);
  const plan = (planOptions: PlanOptions): ResourcePlan => {
    const planned = planResources(sources(), planOptions);
    return { ...planned, warnings: [...planned.warnings, ...subscriptions.planWarnings] };
  };
  return {
    registrar,
    sends: new Sends(components, lifecycle, managed.shutdown.sends, outbox),
    caller,
    jobs,
    features,
    declarations,
    lifecycle,
    tasks,
    status,
    plan,
    outbox,
  };
}
