import type { NodeId } from '@trunkline/kernel';
import type { RoleKind } from './effects.js';
import type { RaftResponse } from './messages.js';
import type { Replica, Sent } from './replica.js';

/** The behaviour of a replica in one role. By default it does nothing, sets no timer and rejects no pre-vote. */
export abstract class RoleState {
  abstract readonly kind: RoleKind;

  constructor(protected readonly replica: Replica) {}

  /** When `tick` is due. */
  get wakeAtMs(): number {
    return Number.POSITIVE_INFINITY;
  }

  /** Called once, when the replica enters this role. */
  start(): void {}

  tick(): void {}

  /** Handles a response that reveals no new leader or epoch. */
  onResponse(_sent: Sent, _response: RaftResponse): void {}

  onNoResponse(_sent: Sent, _refused: boolean): void {}

  /** Called when the synced end offset has advanced. */
  stable(): void {}

  /** Called at the end of each step. */
  afterStep(): void {}

  /** Called once, when the replica has left this role. */
  leave(): void {}

  /** Extends the role's timeouts to `untilMs`, because this process was stalled and its peers are not to blame. */
  extendTimeouts(_untilMs: number): void {}

  rejectsPreVoteFrom(_candidate: NodeId): boolean {
    return false;
  }
}
