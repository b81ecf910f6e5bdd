import { HttpError, type Route } from '../core/route.js';
import { channelParam, integerParam, textParam, timeParam } from '../messages/filter.js';
import type { PayloadDecoder } from '../payloads/decoder.js';
import type { FlowEvent } from './api-types.js';
import { FLOW_BUDGET, FlowReader } from './flow-reader.js';

/** `asScan` runs a stream under the console's limit on concurrent scans. */
export function flowRoute(
  context: ConstructorParameters<typeof FlowReader>[0],
  decoder: PayloadDecoder,
  asScan: (stream: AsyncIterable<FlowEvent>) => AsyncIterable<FlowEvent>,
): Route {
  return {
    kind: 'stream',
    path: '/flow',
    handle: ({ query, signal }) => {
      const id = textParam(query, 'id');
      if (id === undefined) throw new HttpError(400, 'id is required.');
      const messages = integerParam(query, 'maxMessages', 1, FLOW_BUDGET.messages) ?? FLOW_BUDGET.messages;
      const request = {
        id,
        channel: channelParam(query),
        atMs: timeParam(query, 'at'),
        budget: { ...FLOW_BUDGET, messages },
      };
      return asScan(new FlowReader(context, decoder, request, signal).run());
    },
  };
}
