import { PayloadHider, ledgerOf } from '@trunkline/bus/internal';
import type { ConsoleContext } from '../core/context.js';
import { HttpError, type Route, type RouteRequest } from '../core/route.js';
import { flowRoute } from '../flow/routes.js';
import type { MessageView } from '../payloads/api-types.js';
import { PayloadDecoder } from '../payloads/decoder.js';
import { listChannels } from '../scan/channels.js';
import { StreamLimiter } from '../scan/stream-limiter.js';
import { sendRoutes } from '../send/routes.js';
import type { ServiceDirectory } from '../services/directory.js';
import { channelParam, integerParam, parseFilter, textParam } from './filter.js';
import { MessageSearch, SEARCH_BUDGET, type SearchRequest } from './search.js';
import { tailMessages } from './tail.js';

const MAX_SCANS = 4;
const MAX_TAILS = 8;
const MAX_RESULTS = 200;
const FULL_PAYLOAD_LENGTH = 4 * 1024 * 1024;

/** The routes of the Messages and Message flow screens. */
export function messageRoutes(context: ConsoleContext, directory: ServiceDirectory): Route[] {
  const decoder = new PayloadDecoder(directory, context.redaction);
  const { bus, engine, clock, sharedTopicPrefix } = context;
  const isTracked = (channel: string): boolean | undefined => {
    const contract = directory.contract(channel);
    return contract && contract.settings['tracked'] === true;
  };
  const hider = new PayloadHider({ engine, ledgerOf: (group) => ledgerOf(bus.deadLetters(group)), isTracked });
  const scanning = { engine, clock, sharedTopicPrefix, hider };
  const search = new MessageSearch(scanning, decoder);
  const scans = new StreamLimiter(MAX_SCANS, 'searches');
  const tails = new StreamLimiter(MAX_TAILS, 'live tails');

  async function* withContracts<T>(stream: AsyncIterable<T>): AsyncGenerator<T, void, undefined> {
    await directory.ready();
    yield* stream;
  }

  async function readMessage({ query, signal }: RouteRequest): Promise<MessageView> {
    const channel = channelParam(query);
    const partition = integerParam(query, 'partition', 0, 2 ** 31 - 1);
    const offset = integerParam(query, 'offset', 0, Number.MAX_SAFE_INTEGER);
    if (channel === undefined || partition === undefined || offset === undefined) {
      throw new HttpError(400, 'channel, partition and offset are required.');
    }
    await directory.ready();
    const maxLength = query.get('full') === 'true' ? FULL_PAYLOAD_LENGTH : undefined;
    return await search.read({ channel, partition, offset }, maxLength, signal);
  }

  return [
    { kind: 'query', path: '/messages/channels', handle: () => listChannels(context.engine) },
    { kind: 'query', path: '/messages/record', handle: readMessage },
    {
      kind: 'stream',
      path: '/messages/search',
      handle: ({ query, signal }) => scans.run(withContracts(search.run(parseSearch(query), signal))),
    },
    {
      kind: 'stream',
      path: '/messages/tail',
      handle: ({ query, signal }) => {
        const request = { channel: channelParam(query), filter: parseFilter(query) };
        return tails.run(withContracts(tailMessages(scanning, decoder, request, signal)));
      },
    },
    flowRoute(scanning, decoder, (stream) => scans.run(withContracts(stream))),
    ...sendRoutes(context, directory, decoder),
  ];
}

/** A request may lower the budget, and raise only the number of results. */
function parseSearch(query: URLSearchParams): SearchRequest {
  const { results, messages, bytes, timeMs } = SEARCH_BUDGET;
  const budget = {
    results: integerParam(query, 'limit', 1, MAX_RESULTS) ?? results,
    messages: integerParam(query, 'maxMessages', 1, messages) ?? messages,
    bytes: integerParam(query, 'maxBytes', 1, bytes) ?? bytes,
    timeMs: integerParam(query, 'timeoutMs', 1, timeMs) ?? timeMs,
  };
  return { channel: channelParam(query), filter: parseFilter(query), budget, cursor: textParam(query, 'cursor') };
}
