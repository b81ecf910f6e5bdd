import { utf8 } from '@trunkline/kernel';
import type { AnnouncedContract, AnnouncedHandler, Announcement } from '../../core/monitoring/announcement.js';
import type { Contract } from '../../core/contracts/contract.js';
import { announcedContract } from './announced-contracts.js';

/** Space for the fields `contracts` and `omitted`, apart from the contracts themselves. */
const FIELD_BYTES = 100;

/**
 * Encodes an announcement, with `contracts` if they are given. To fit in `maxBytes`, it leaves out the largest schemas
 * first, then sends, contracts and running handlers.
 */
export function encodeAnnouncement(
  announcement: Announcement,
  contracts: readonly Contract[] | undefined,
  maxBytes: number,
): Uint8Array {
  const detailed = contracts?.map((contract) => announcedContract(contract, true));
  const complete = encode({ ...announcement, contracts: detailed });
  if (complete.byteLength <= maxBytes) return complete;
  const budget = new Budget(maxBytes - FIELD_BYTES - sizeOf({ ...announcement, handlers: [], sends: [] }));
  const isRunning = ({ state }: AnnouncedHandler): number => Number(state === 'running');
  const byUrgency = announcement.handlers.toSorted((left, right) => isRunning(left) - isRunning(right));
  const handlers = byUrgency.filter((handler) => budget.take(sizeOf(handler)));
  const pairs = (contracts ?? []).map((contract, at) => ({
    plain: announcedContract(contract, false),
    full: detailed![at]!,
  }));
  const listed = pairs.filter(({ plain }) => budget.take(sizeOf(plain)));
  const sends = announcement.sends.filter((send) => budget.take(sizeOf(send)));
  const omitted = {
    handlers: announcement.handlers.length - handlers.length,
    sends: announcement.sends.length - sends.length,
    contracts: pairs.length - listed.length,
  };
  return encode({ ...announcement, handlers, sends, omitted, contracts: contracts && withSchemas(listed, budget) });
}

function withSchemas(
  contracts: readonly { readonly plain: AnnouncedContract; readonly full: AnnouncedContract }[],
  budget: Budget,
): AnnouncedContract[] {
  return contracts
    .map(({ plain, full }) => ({ plain, full, extraBytes: sizeOf(full) - sizeOf(plain) }))
    .toSorted((left, right) => left.extraBytes - right.extraBytes)
    .map(({ plain, full, extraBytes }) => (budget.take(extraBytes) ? full : plain));
}

class Budget {
  constructor(private remainingBytes: number) {}

  take(bytes: number): boolean {
    if (bytes > this.remainingBytes) return false;
    this.remainingBytes -= bytes;
    return true;
  }
}

function encode(value: object): Uint8Array {
  return utf8(JSON.stringify(value));
}

/** Includes the comma after an item of a list. */
function sizeOf(value: object): number {
  return encode(value).byteLength + 1;
}
