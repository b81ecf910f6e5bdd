import { callDetail, callList } from '../calls/call-views.js';
import type { ConsoleContext } from '../core/context.js';
import type { Route, RouteRequest } from '../core/route.js';
import type { Inventory } from '../inventory/inventory.js';
import { serviceDetail } from '../map/service-detail.js';
import { serviceMap } from '../map/service-map.js';
import { Checks } from '../sampling/checks.js';
import type { Sample } from '../sampling/sample.js';
import { Sampler } from '../sampling/sampler.js';
import type { ServiceDirectory } from '../services/directory.js';
import { overview } from './overview.js';

/** The routes of the overview, the service map and the calls, which share one sampler. */
export function overviewRoutes({ clock }: ConsoleContext, directory: ServiceDirectory, inventory: Inventory): Route[] {
  const sampler = new Sampler(clock, new Checks(clock, directory, inventory));
  const sampled = (path: string, view: (sample: Sample, request: RouteRequest) => object): Route[] => [
    {
      kind: 'stream',
      path: `${path}/live`,
      async *handle(request) {
        for await (const sample of sampler.watch(request.signal)) yield view(sample, request);
      },
    },
    { kind: 'query', path, handle: async (request) => view(await sampler.current(request.signal), request) },
  ];
  return [
    ...sampled('/overview', overview),
    ...sampled('/map', serviceMap),
    ...sampled('/calls', callList),
    ...sampled('/call/:name', (sample, { params }) => callDetail(sample, params['name']!)),
    {
      kind: 'query',
      path: '/services/:name',
      handle: async ({ params, signal }) => serviceDetail(await sampler.current(signal), params['name']!),
    },
  ];
}
