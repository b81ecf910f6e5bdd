import { JOB_LIMITS, type EngineQueue } from '@trunkline/bus/engine';
import type { ConsoleContext } from '../core/context.js';
import { HttpError, type Route, type RouteRequest } from '../core/route.js';
import { Inputs } from '../inventory/inputs.js';
import type { Inventory } from '../inventory/inventory.js';
import type { PayloadDecoder } from '../payloads/decoder.js';
import { readOutput } from './job-output.js';
import { jobNameIn, requireJobName } from './job-names.js';
import { searchNames } from './name-search.js';
import { unknownJob } from './unknown-job.js';
import type { QueueDirectory } from './queue-directory.js';
import { StoredSchedules } from './stored-schedules.js';

const PAGE_SIZE = 25;
const COUNT_MAX = 100_000;
const RATE_MS_MAX = 86_400_000;

interface FeatureDependencies {
  readonly queues: QueueDirectory;
  readonly inventory: Inventory;
  readonly decoder: PayloadDecoder;
}

interface QueueRequest {
  readonly name: string;
  readonly stored: EngineQueue;
  readonly inputs: Inputs;
  readonly signal: AbortSignal;
}

type Handle = (request: QueueRequest) => Promise<unknown>;

/** Tenants, sets, stored schedules and output, which only the job store has. */
export function featureRoutes(context: ConsoleContext, { queues, inventory, decoder }: FeatureDependencies): Route[] {
  const run = async ({ params, signal }: RouteRequest, values: unknown, handle: Handle): Promise<unknown> => {
    const name = params['name'] ?? '';
    return await handle({ name, stored: await queues.stored(name), inputs: new Inputs(values), signal });
  };
  const query = (path: string, handle: Handle): Route => {
    return { kind: 'query', path: `/queues/:name/${path}`, handle: (request) => run(request, request.query, handle) };
  };
  const action = (path: string, isDestructive: boolean, handle: Handle): Route => ({
    kind: 'action',
    path: `/queues/:name/${path}`,
    isDestructive,
    handle: async (request) => (await run(request, request.body, handle).finally(() => inventory.invalidate())) ?? {},
  });
  const schedules = ({ name, stored }: QueueRequest): StoredSchedules =>
    new StoredSchedules(context, decoder, name, stored);
  return [
    query('tenants', ({ stored, inputs }) => searchNames(stored.tenants, pageIn(inputs), inputs.optionalText('q'))),
    action('tenant/pause', true, (request) => changeTenant(request, { isPaused: true })),
    action('tenant/resume', false, (request) => changeTenant(request, { isPaused: false, holdMs: null })),
    action('tenant/limits', true, (request) => changeTenant(request, limitsIn(request.inputs))),
    action('tenant/purge', true, async ({ stored, inputs }) => {
      return {
        cancelled: await stored.purge({
          states: ['delayed', 'waiting', 'retrying'],
          tenant: requireJobName(inputs, 'tenant'),
        }),
      };
    }),
    query('sets', ({ stored, inputs }) => searchNames(stored.sets, pageIn(inputs), inputs.optionalText('q'))),
    action('set/cancel', true, cancelSet),
    query('schedules', (request) => schedules(request).list(PAGE_SIZE, request.inputs.optionalText('after'))),
    query('schedule', (request) => schedules(request).get(request.inputs.text('id'), request.inputs.flag('draft'))),
    action('schedule/edit', true, (request) => {
      const { inputs } = request;
      return schedules(request).edit(
        inputs.text('id'),
        inputs.optionalText('recurrence'),
        inputs.optionalContent('payload'),
      );
    }),
    action('schedule/run', true, async (request) => {
      const { isTracked } = await queues.stats(request.name);
      return await schedules(request).run(request.inputs.text('id'), isTracked);
    }),
    action('schedule/delete', true, (request) => schedules(request).delete(request.inputs.text('id'))),
    query('job-output', async ({ name, stored, inputs, signal }) => {
      const page = await readOutput(
        stored,
        inputs.text('id'),
        inputs.optionalInteger('from'),
        signal,
        decoder.redaction,
      );
      if (page === undefined) throw unknownJob(name, inputs.text('id'));
      return page;
    }),
  ];
}

function pageIn(inputs: Inputs): { readonly limit: number; readonly after: string | undefined } {
  return { limit: PAGE_SIZE, after: jobNameIn(inputs, 'after') };
}

type TenantChange = Parameters<EngineQueue['tenants']['change']>[1];

async function changeTenant({ stored, inputs }: QueueRequest, change: TenantChange): Promise<void> {
  if (await stored.tenants.change(requireJobName(inputs, 'tenant'), change)) return;
  throw new HttpError(
    409,
    `At most ${JOB_LIMITS.tenantSettingsMax} tenants of a queue can have settings of their own.`,
  );
}

/** The body replaces all three limits, so an absent one is removed. */
function limitsIn(inputs: Inputs): TenantChange {
  const positive = (name: string, max: number): number | null => {
    const value = inputs.optionalInteger(name) ?? null;
    if (value === null || (value >= 1 && value <= max)) return value;
    throw new HttpError(400, `${name} must be an integer from 1 to ${max}.`);
  };
  const [count, perMs] = [positive('rateCount', COUNT_MAX), positive('ratePerMs', RATE_MS_MAX)];
  if ((count === null) !== (perMs === null)) throw new HttpError(400, 'A rate needs both rateCount and ratePerMs.');
  return {
    weight: positive('weight', JOB_LIMITS.tenantWeightMax),
    concurrency: positive('concurrency', COUNT_MAX),
    rate: count === null || perMs === null ? null : { count, perMs },
  };
}

/** Cancelling an unknown set would create it. */
async function cancelSet({ name, stored, inputs }: QueueRequest): Promise<unknown> {
  const set = requireJobName(inputs, 'set');
  if ((await stored.sets.get(set)) === undefined) throw new HttpError(404, `${name} has no set ${set}.`);
  return { cancelled: await stored.sets.cancel(set) };
}
