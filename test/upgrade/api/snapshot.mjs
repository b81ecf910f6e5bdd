// Describes the exports of a source tree.
//
// The result maps entry -> path -> tokens. A path is an export and its steps (see TypeGraph), joined by `/`.
//   name, name?   a required or an optional member
//   'text         a member of a string union, URI-encoded
//   (2)           the function can be called with two arguments
//   !             users supply values of this type, so it must not gain a required member
import { TypeGraph } from './type-graph.mjs';

const MAX_DEPTH = 4;
const OPTIONS_TYPE = /(Options|Settings|Config|Policy)$/;
/** These usually hold resolved values that users only read. They count as supplied only if a function accepts them. */
const RESOLVED_TYPE = /(Settings|Config)$/;
/** Interfaces that users implement, and the values that those implementations return. */
const IMPLEMENTED_TYPES = new Set(
  `Engine EngineFeatures Subscription Delivery DedupeStore Claim ClaimCheck ClaimTicket PayloadStore BusVerbs HandlerLane
   BusObserver Codec Recurrence Backoff RateLimit Logger Clock Random Network Link Listener Disk DiskFile
   LinkEvents Timer Sql PgPool PgClient MetricsRegistry Assignor GroupListener ConsumerListener ClientObserver ClientPorts
   HandlerSettings ScramHashes OauthToken S3Credentials OutgoingMessage ProducerRecord NewTopic MessageHeaders SubscriptionStatus
   DeliveryTransaction FinishingDeliveries RatePlace LeaseSource Lease DispatcherEvents ListedChannel PartitionRange`.split(
    /\s+/,
  ),
);

/** `isPublic` selects the package entries by name. */
export function snapshotOf(root, isPublic = () => true) {
  const graph = new TypeGraph(root);
  const exports = [...graph.entries.keys()].filter(isPublic).map((entry) => [entry, graph.exportsOf(entry)]);
  const exported = new Set(exports.flatMap(([, found]) => [...found.values()].map(({ symbol }) => symbol)));
  // An exported type is described under its own name. Of the others, only inline types and options are public.
  const isOpaque = (type) => {
    const symbol = type.aliasSymbol ?? type.symbol;
    if (symbol === undefined || ['Array', 'ReadonlyArray', 'Promise'].includes(symbol.name)) return false;
    if (exported.has(symbol)) return true;
    const isFunction = type.aliasSymbol === undefined && type.getCallSignatures().length > 0;
    return !(isFunction || symbol.name.startsWith('__') || OPTIONS_TYPE.test(symbol.name));
  };

  const accepted = acceptedTypes(
    graph,
    exports.flatMap(([, found]) => [...found.values()].map(({ type }) => type)),
  );
  const snapshot = {};
  const described = new Map();
  for (const [entry, found] of exports) {
    const paths = (snapshot[entry] = {});
    for (const [key, { symbol, type }] of [...found].sort(([a], [b]) => (a < b ? -1 : 1))) {
      paths[key] = '';
      if (described.get(key) === symbol) continue; // A re-export: its members are listed under the first entry.
      described.set(key, symbol);
      const [kind, name] = key.split(' ');
      const isOptions = RESOLVED_TYPE.test(name) ? accepted.has(symbol) : OPTIONS_TYPE.test(name);
      const isSupplied = kind === 'type' && (isOptions || IMPLEMENTED_TYPES.has(name));
      const types = graph.flatten(type, (inner) => inner !== type && inner.symbol !== symbol && isOpaque(inner));
      describe({ graph, isOpaque, paths }, [key], types, { isSupplied, isCalled: kind === 'value' || type.isClass() });
    }
  }
  return snapshot;
}

/** The symbols of the types that the exports or their methods take as a parameter, or as a property of options. */
function acceptedTypes(graph, exportedTypes) {
  const membersOf = (type) => [...graph.members([type]).keys()].flatMap((name) => graph.step([type], name));
  const symbolOf = (type) => type.aliasSymbol ?? type.symbol;
  const parameters = [...exportedTypes, ...exportedTypes.flatMap(membersOf)].flatMap((type) =>
    Array.from({ length: graph.arity([type])?.max ?? 0 }, (_, index) => graph.step([type], `(${index})`)).flat(),
  );
  const options = parameters.filter((type) => /Options$|^__/.test(symbolOf(type)?.name ?? ''));
  return new Set([...parameters, ...options.flatMap(membersOf)].map(symbolOf));
}

/** `isCalled` marks functions that users call, as opposed to callbacks that they write. */
function describe(context, path, types, { isSupplied, isCalled }) {
  const { graph, isOpaque, paths } = context;
  const members = graph.members(types);
  const arity = graph.arity(types);
  const tokens = [
    ...(isSupplied && members.size > 0 ? ['!'] : []),
    ...(isCalled && arity !== undefined && path.length === 1 ? [`(${arity.min})`] : []),
    ...[...members].map(([name, isRequired]) => encodeURIComponent(name) + (isRequired ? '' : '?')),
    ...graph.literals(types).map((text) => `'${encodeURIComponent(text)}`),
  ];
  if (tokens.length > 0) paths[path.join('/')] = tokens.join(' ');
  if (path.length === MAX_DEPTH) return;
  const follow = (step, role) => {
    // A constant's string values are data, not a union of accepted values.
    const next = graph.step(types, step, isOpaque).filter((type) => !(role.isCalled && type.isStringLiteral()));
    describe(context, [...path, encodeURIComponent(step)], next, role);
  };
  for (const name of members.keys()) follow(name, { isSupplied, isCalled });
  if (arity === undefined) return;
  for (let index = 0; index < arity.max; index++) follow(`(${index})`, { isSupplied: isCalled, isCalled: false });
  follow('()', { isSupplied, isCalled: false });
}
