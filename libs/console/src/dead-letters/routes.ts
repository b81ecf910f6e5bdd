import type { Route } from '../core/route.js';
import { Inputs } from '../inventory/inputs.js';
import type { Inventory } from '../inventory/inventory.js';
import type { DeadLetterActions } from './actions.js';
import type { DeadLetterSelection } from './api-types.js';
import type { DeadLetterReader, ScanRequest } from './reader.js';

/** A scan is also the dry run of an action: its last event has the counts, and the selection that the action takes. */
export function deadLetterRoutes(inventory: Inventory, reader: DeadLetterReader, actions: DeadLetterActions): Route[] {
  return [
    { kind: 'query', path: '/dead-letters', handle: () => inventory.deadLetters() },
    {
      kind: 'stream',
      path: '/dead-letters/scan',
      handle: ({ query, signal }) => reader.scan(scanRequestOf(new Inputs(query)), signal),
    },
    {
      kind: 'query',
      path: '/dead-letters/letter',
      handle({ query, signal }) {
        const inputs = new Inputs(query);
        return reader.details(inputs.text('group'), inputs.integer('offset'), signal);
      },
    },
    {
      kind: 'action',
      path: '/dead-letters/redrive',
      isDestructive: true,
      handle({ body, signal }) {
        const inputs = new Inputs(body);
        // The field `force` lifts only the limit of redrives, as scripts expect. The bus's option lifts more.
        const overrides = {
          force: inputs.flag('includeStale'),
          ...(inputs.flag('force') && { maxRedrives: Infinity }),
        };
        return actions.redrive(selectionOf(inputs), overrides, signal);
      },
    },
    {
      kind: 'action',
      path: '/dead-letters/discard',
      isDestructive: true,
      handle: ({ body, signal }) => actions.discard(selectionOf(new Inputs(body)), signal),
    },
  ];
}

function scanRequestOf(inputs: Inputs): ScanRequest {
  return {
    ...filterOf(inputs),
    fromOffset: inputs.optionalInteger('fromOffset'),
    untilOffset: inputs.optionalInteger('untilOffset'),
    includesResolved: inputs.flag('resolved'),
  };
}

function selectionOf(inputs: Inputs): DeadLetterSelection {
  return {
    ...filterOf(inputs),
    fromOffset: inputs.integer('fromOffset'),
    untilOffset: inputs.integer('untilOffset'),
    newestAtMs: inputs.integer('newestAtMs'),
  };
}

function filterOf(inputs: Inputs): Pick<ScanRequest, 'group' | 'error' | 'q' | 'tenant'> {
  return {
    group: inputs.text('group'),
    error: inputs.optionalText('error'),
    q: inputs.optionalText('q'),
    tenant: inputs.optionalText('tenant'),
  };
}
