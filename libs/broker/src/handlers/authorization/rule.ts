import type { ApiError } from '@trunkline/kernel';
import type { AclOperation, MetadataManager } from '@trunkline/broker-metadata';
import type { AnyApi, RequestOf, ResponseOf } from '@trunkline/kafka-protocol';
import type { BrokerConfig } from '../../config/broker-config.js';
import type { Access } from '../../authorization/access.js';

type Eventually<T> = T | Promise<T>;

/** The components that rules use. */
export interface RuleDependencies {
  readonly config: BrokerConfig;
  readonly metadata: MetadataManager;
}

/** One request on its way to its handler. */
export interface GuardedCall<A extends AnyApi> {
  readonly access: Access;
  readonly apiVersion: number;
  readonly components: RuleDependencies;
  /** Runs the handler. An ApiError that it throws fails the whole request. */
  handle(request: RequestOf<A>): Eventually<ResponseOf<A>>;
  /** The handler's error response. */
  failed(request: RequestOf<A>, error: ApiError): ResponseOf<A>;
}

/** Lets the authorized part of a request reach the handler. It throws an ApiError to deny the whole request. */
export type Guard<A extends AnyApi> = (request: RequestOf<A>, call: GuardedCall<A>) => Eventually<ResponseOf<A>>;

/** The authorization of one API. Without a guard, the API is open to every client. */
export interface Rule {
  readonly api: AnyApi;
  readonly guard: Guard<AnyApi> | undefined;
}

export function rule<A extends AnyApi>(api: A, guard: Guard<A>): Rule {
  return { api, guard: guard as unknown as Guard<AnyApi> };
}

/** An API that needs no right, and is served before the ACLs are loaded. */
export function unrestricted(api: AnyApi): Rule {
  return { api, guard: undefined };
}

/** An API that is allowed or denied as a whole: `check` calls `access.enforce`. */
export function requires<A extends AnyApi>(api: A, check: (request: RequestOf<A>, access: Access) => void): Rule {
  return rule(api, (request, call) => {
    check(request, call.access);
    return call.handle(request);
  });
}

/** An API that needs one operation on the cluster. */
export function onCluster(operation: AclOperation, api: AnyApi): Rule {
  return requires(api, (_request, access) => access.enforce(operation, 'Cluster'));
}

/** An API for brokers and controllers. */
export function clusterAction(api: AnyApi): Rule {
  return onCluster('ClusterAction', api);
}

/** Transforms a response in the tick in which it is ready. */
export function mapResponse<T, U>(response: Eventually<T>, map: (response: T) => U): Eventually<U> {
  return response instanceof Promise ? response.then(map) : map(response);
}

/** The items of a request that are allowed, and the others by their error. */
export interface Screened<Item> {
  readonly allowed: readonly Item[];
  readonly denied: ReadonlyMap<ApiError, readonly Item[]>;
}

/** Returns undefined if every item is allowed, which is the common case and allocates nothing. */
export function screen<Item>(
  items: readonly Item[],
  check: (item: Item) => ApiError | undefined,
): Screened<Item> | undefined {
  let screened: { allowed: Item[]; denied: Map<ApiError, Item[]> } | undefined;
  for (let at = 0; at < items.length; at++) {
    const item = items[at]!;
    const error = check(item);
    if (error === undefined) screened?.allowed.push(item);
    else {
      screened ??= { allowed: items.slice(0, at), denied: new Map() };
      screened.denied.getOrInsert(error, []).push(item);
    }
  }
  return screened;
}

type ListField<T> = { [K in keyof T]-?: NonNullable<T[K]> extends readonly unknown[] ? K : never }[keyof T];
type ItemOf<List> = NonNullable<List> extends readonly (infer Item)[] ? Item : never;

/**
 * Authorizes each item of the request's list `from`. The handler gets only the allowed items, so it can neither touch
 * nor reveal the others. Their errors are appended to the response's list `to`.
 */
export function handleAllowed<A extends AnyApi, From extends ListField<RequestOf<A>>>(
  request: RequestOf<A>,
  call: GuardedCall<A>,
  from: From,
  to: ListField<ResponseOf<A>>,
  check: (item: ItemOf<RequestOf<A>[From]>) => ApiError | undefined,
): Eventually<ResponseOf<A>> {
  const screened = screen(request[from] as readonly ItemOf<RequestOf<A>[From]>[], check);
  if (screened === undefined) return call.handle(request);
  const withItems = (items: readonly unknown[]): RequestOf<A> => Object.assign({}, request, { [from]: items });
  const errors = Array.from(screened.denied, ([error, items]) => call.failed(withItems(items), error));
  return mapResponse(call.handle(withItems(screened.allowed)), (response) => {
    if (typeof errors[0] === 'symbol') return errors[0]; // A produce with acks=0 has no response.
    return Object.assign({}, response, { [to]: [response, ...errors].flatMap((part) => part[to] ?? []) });
  });
}
