import type { OffsetTarget } from '@trunkline/kafka-client';
import type { ConsoleContext } from '../core/context.js';
import type { Route } from '../core/route.js';
import { Inputs } from '../inventory/inputs.js';
import type { Inventory } from '../inventory/inventory.js';
import type { OffsetMove } from './api-types.js';
import { describeTopic, listGroups, listTopics } from './listings.js';
import { applyReset, previewReset, requireGroup, setPaused } from './offset-reset.js';

/** A group's name can be any text, so it is a parameter and not part of the path. */
export function clusterRoutes(context: ConsoleContext, inventory: Inventory): Route[] {
  const deps = { context, inventory };
  const pauseAction = (path: string, isPaused: boolean): Route => ({
    kind: 'action',
    path,
    isDestructive: false,
    async handle({ body }) {
      await setPaused(deps, new Inputs(body).text('group'), isPaused);
      return { isPaused };
    },
  });
  const query = (path: string, handle: (inputs: Inputs) => unknown): Route => {
    return { kind: 'query', path, handle: (request) => handle(new Inputs(request.query)) };
  };
  return [
    query('/cluster', () => inventory.summary()),
    query('/cluster/topics', (inputs) => {
      const [includesInternal, onlyDegraded] = [inputs.flag('internal'), inputs.flag('degraded')];
      return listTopics(inventory, { q: inputs.optionalText('q') ?? '', includesInternal, onlyDegraded });
    }),
    query('/cluster/topic', (inputs) => describeTopic(inventory, inputs.text('name'))),
    query('/cluster/groups', async (inputs) =>
      listGroups(await inventory.clusterWithWorkers(), inputs.optionalText('q') ?? ''),
    ),
    query('/cluster/group', async (inputs) => requireGroup(await inventory.clusterWithWorkers(), inputs.text('name'))),
    query('/cluster/reset-preview', (inputs) =>
      previewReset(deps, inputs.text('group'), targetOf(inputs), inputs.optionalText('topic')),
    ),
    pauseAction('/cluster/pause', true),
    pauseAction('/cluster/resume', false),
    {
      kind: 'action',
      path: '/cluster/reset',
      isDestructive: true,
      async handle({ body }) {
        const inputs = new Inputs(body);
        const moves = inputs.list('moves').map(moveOf);
        await applyReset(deps, inputs.text('group'), moves, inputs.flag('keepsUnfinished'));
        return { partitions: moves.length };
      },
    },
  ];
}

function targetOf(inputs: Inputs): OffsetTarget {
  const to = inputs.choice('to', ['earliest', 'latest', 'offset', 'time']);
  if (to === 'offset') return { offset: inputs.integer('value') };
  return to === 'time' ? { timestampMs: inputs.integer('value') } : to;
}

function moveOf(move: Inputs): OffsetMove {
  const [partition, from, to] = [move.integer('partition'), move.integer('from'), move.integer('to')];
  return { topic: move.text('topic'), partition, from, to };
}
