import { ApiError, printable, workersGroup } from '@trunkline/kernel';
import type { DecodedJobCall } from '@trunkline/protocol';
import type { Access } from './access.js';

/** Throws the ApiError of a denial. Without `access`, the broker has no authorizer. */
export function requireJobRights(call: DecodedJobCall, access: Access | undefined): void {
  if (access === undefined) return;
  const { topic, lookup } = call;
  if (
    call.join ??
    call.claim ??
    call.settle ??
    call.renew ??
    call.progress ??
    call.checkpoint ??
    call.emit ??
    call.mark ??
    call.adopt ??
    call.purge ??
    call.purgeStates ??
    call.clean ??
    call.cleanScope ??
    call.changeTenant ??
    call.tenantDefaults ??
    call.disown ??
    call.disownDrained ??
    call.skipBacklog ??
    call.hold ??
    call.release ??
    call.take ??
    (call.finish !== null && !access.allows('Write', 'Topic', topic))
  ) {
    access.enforce('Read', 'Group', workersGroup(topic));
    access.enforce('Read', 'Topic', topic);
    if (call.hold ?? call.take ?? call.disownDrained) requireMoveRight(topic, access);
  } else if (call.change ?? call.changeFinished ?? call.cancelSet) {
    access.enforce('Write', 'Topic', topic); // A sender can already discard a job, by replacing it.
  } else if (call.read !== null || lookup?.withRecord === true || (call.stats?.keys.length ?? 0) > 0) {
    access.enforce('Read', 'Topic', topic);
  } else if (
    lookup ??
    call.list ??
    call.listStates ??
    call.countScope ??
    call.watchJob ??
    call.updates ??
    call.admissions ??
    call.tenants ??
    call.sets
  ) {
    if (!access.allows('Write', 'Topic', topic)) access.enforce('Read', 'Topic', topic);
  } else access.enforce('Describe', 'Topic', topic);
}

/** A move stops the topic's senders and changes what it retains, which a reader must not do. */
function requireMoveRight(topic: string, access: Access): void {
  const error = access.check('Write', 'Topic', topic);
  if (error === undefined) return;
  const grant = `grant ${printable(access.principal)} Write on the topic ${printable(topic, 255)}`;
  throw new ApiError(error.code, `only a writer can move a topic to the job store or back; ${grant}`);
}
