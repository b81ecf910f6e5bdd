import { type LimitHold, limit } from '@trunkline/bus';
import type { ConsoleContext } from '../core/context.js';
import type { Route, RouteRequest } from '../core/route.js';
import { Inputs } from '../inventory/inputs.js';
import type { EndedHold, HoldView } from './api-types.js';

/** Reads and ends the holds of named limits. `byName` is a name from `rate.by`. */
export function holdRoutes({ bus }: Pick<ConsoleContext, 'bus'>): Route[] {
  const holdOf = ({ params }: RouteRequest, inputs: unknown): LimitHold =>
    bus.hold(limit(params['name'] ?? ''), new Inputs(inputs).optionalText('byName'));
  return [
    {
      kind: 'query',
      path: '/limits/:name/hold',
      handle: async (request): Promise<HoldView> => ({ untilMs: await holdOf(request, request.query).untilMs() }),
    },
    {
      kind: 'action',
      path: '/limits/:name/end-hold',
      isDestructive: true,
      handle: async (request): Promise<EndedHold> => ({ wasHeld: await holdOf(request, request.body).end() }),
    },
  ];
}
