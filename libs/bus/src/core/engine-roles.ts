import type { BusEngine, EngineRole } from './engine.js';

export const ENGINE_ROLES: readonly EngineRole[] = ['topics', 'rest'];

export function roleOfContract({ kind }: { readonly kind: string }): EngineRole {
  return kind === 'topic' ? 'topics' : 'rest';
}

/** One part of a combined engine. Any other engine has both roles. */
export function engineFor(engine: BusEngine, role: EngineRole): BusEngine {
  return engine.capabilities.combination?.engines[role] ?? engine;
}

/** The engine whose capabilities apply to a channel that this process has declared. */
export function engineOf(engine: BusEngine, channel: string): BusEngine {
  const role = engine.capabilities.combination?.roleOf(channel);
  return role === undefined ? engine : engineFor(engine, role);
}

/** Names one part of a combined engine in a message. */
export function describeRole(engines: Readonly<Record<EngineRole, BusEngine>>, role: EngineRole): string {
  return `the ${engines[role].name} engine (${role})`;
}
