/** Group types, as reported by ListGroups. */
export type GroupType = 'classic' | 'consumer' | 'share' | 'streams';

const STATES = [
  'Empty',
  'PreparingRebalance',
  'CompletingRebalance',
  'Stable',
  'Dead',
  'Assigning',
  'Reconciling',
  'NotReady',
] as const;

/** The state of a group of any type. `Unknown` means that it was not reported or is new to this client. */
export type GroupState = (typeof STATES)[number] | 'Unknown';

export function groupState(text: string): GroupState {
  return STATES.find((state) => state === text) ?? 'Unknown';
}

const TYPES: readonly GroupType[] = ['classic', 'consumer', 'share', 'streams'];

/** Case-insensitive, because brokers differ. Returns undefined for a missing or unknown type. */
export function groupType(text: string): GroupType | undefined {
  return TYPES.find((type) => type === text.toLowerCase());
}
