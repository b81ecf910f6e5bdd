import {
  type BusEngine,
  type Inspector,
  type ServerState,
  type StateSelection,
  engineFor,
} from '@trunkline/bus/engine';
import { nodeClock } from '@trunkline/platform';
import { CliError } from './errors.js';
import type { Session } from './session.js';

/** The engine that holds the queues and calls. If the target has both brokers and Redis, that is Redis. */
export async function serverOf(session: Session): Promise<BusEngine> {
  return engineFor(await session.engine(), 'rest');
}

export function inspectorOf({ signal, timeoutMs }: Session, engine: BusEngine): Inspector {
  return engine.capabilities.admin.inspector({ clock: nodeClock, signal, timeoutMs });
}

/** Reads the state of `engine`, by default {@link serverOf}. Throws CliError if no groups can be listed at all. */
export async function inspect(
  session: Session,
  selection: StateSelection,
  engine?: BusEngine,
): Promise<{ readonly state: ServerState; readonly inspector: Inspector }> {
  const inspector = inspectorOf(session, engine ?? (await serverOf(session)));
  const state = await inspector.state(selection);
  if (state.groupsError !== undefined && state.isGroupListPartial !== true) throw new CliError(state.groupsError);
  return { state, inspector };
}

/** A list shows a figure that could not be read as unknown. The command then fails, so that a script notices it. */
export function failIfUnknown(errors: readonly (string | undefined)[]): void {
  const error = errors.find((each) => each !== undefined);
  if (error !== undefined) throw new CliError(error);
}
