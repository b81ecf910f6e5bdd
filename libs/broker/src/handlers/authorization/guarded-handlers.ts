import { type ApiError, printable } from '@trunkline/kernel';
import { type AnyApi, Envelope, type RequestOf, type ResponseOf } from '@trunkline/kafka-protocol';
import { envelope } from '../controller/58-envelope.js';
import { type ForwardedHandler, isForwarded } from '../controller/forwarded.js';
import { type AnyHandler, RejectedRequest } from '../../server/handler.js';
import type { RequestContext } from '../../server/request-context.js';
import { StartFault } from '../../core/start-fault.js';
import { principalOf } from '../../security/authentication/principal.js';
import { Access } from '../../authorization/access.js';
import { auditChanges } from './audited-changes.js';
import type { Authorizer } from '../../authorization/authorizer.js';
import { type Guard, type GuardedCall, type Rule, type RuleDependencies } from './rule.js';
import { RULES } from './rules/index.js';

/**
 * Puts each handler behind the rule of its API. A forwarded request is judged twice with the client's principal: by the
 * broker that receives it, and by the controller.
 *
 * @throws {StartFault} if a handler has no rule.
 */
export function guardedHandlers<Components extends RuleDependencies>(
  handlers: readonly AnyHandler<Components>[],
  authorizer: Authorizer,
): readonly AnyHandler<Components>[] {
  const guarded = handlers.filter(({ api }) => api.key !== Envelope.key).map((one) => guardHandler(one, authorizer));
  return guarded.length === handlers.length ? guarded : [...guarded, guardHandler(envelope(guarded), authorizer)];
}

/** Returns the handlers, and throws unless each has a rule, so that no API can be added without one. */
export function requireRules<Components>(
  handlers: readonly AnyHandler<Components>[],
): readonly AnyHandler<Components>[] {
  for (const handler of handlers) ruleOf(handler);
  return handlers;
}

function ruleOf({ api }: AnyHandler): Rule {
  const rule = RULES.get(api.key);
  if (rule !== undefined) return rule;
  throw new StartFault(`the handler of ${api.name} has no authorization rule, so ACLs cannot be enforced`);
}

function guardHandler<Components extends RuleDependencies>(
  handler: AnyHandler<Components>,
  authorizer: Authorizer,
): AnyHandler<Components> | ForwardedHandler<Components> {
  const { guard } = ruleOf(handler);
  if (guard === undefined) return handler;
  const handle = guarding(handler, auditChanges(handler.api, handler.handle.bind(handler)), guard, authorizer);
  if (!isForwarded(handler)) return { ...handler, handle };
  return { ...handler, handle, decide: guarding(handler, handler.decide, guard, authorizer) };
}

function guarding<Components extends RuleDependencies>(
  handler: AnyHandler<Components>,
  run: AnyHandler<Components>['handle'],
  guard: Guard<AnyApi>,
  authorizer: Authorizer,
): AnyHandler<Components>['handle'] {
  const { name } = handler.api;
  return (request, components, context) => {
    const access = new Access(authorizer, name, principalOf(context), context.clientHost, context.clientId);
    context.access = access;
    if (access.isSuperUser) return run(request, components, context);
    // Clients treat an authorization error as fatal, and a closed connection as a reason to retry.
    if (!authorizer.isLoaded) {
      const who = printable(access.principal);
      return new RejectedRequest(`${who} sent ${name} before the ACLs were loaded; list every node in super.users`);
    }
    return guard(request as RequestOf<AnyApi>, new Call(handler, run, access, components, context));
  };
}

class Call<Components extends RuleDependencies> implements GuardedCall<AnyApi> {
  constructor(
    private readonly handler: AnyHandler<Components>,
    private readonly run: AnyHandler<Components>['handle'],
    readonly access: Access,
    readonly components: Components,
    private readonly context: RequestContext,
  ) {}

  get apiVersion(): number {
    return this.context.apiVersion;
  }

  handle(request: RequestOf<AnyApi>): ResponseOf<AnyApi> {
    return this.run(request, this.components, this.context) as ResponseOf<AnyApi>;
  }

  failed(request: RequestOf<AnyApi>, error: ApiError): ResponseOf<AnyApi> {
    return this.handler.failed(request, error, this.context) as ResponseOf<AnyApi>;
  }
}
