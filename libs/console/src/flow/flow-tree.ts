import { positionOf } from '@trunkline/bus/internal';
import { baseOf } from '@trunkline/kernel';
import type { FlowNode, FlowStep } from './api-types.js';
import type { FlowRecord } from './flow-record.js';
import type { LinkedStep } from './journal-steps.js';

/** At equal times, steps happened in this order. */
const STEP_ORDER: readonly FlowStep['type'][] = [
  'delayed',
  'sent',
  'redrive',
  'attempt',
  'reply',
  'dead-letter',
  'discard',
];

const BY_COUNTER = new Intl.Collator('en', { numeric: true });

/** Groups records by message and orders the messages depth first. Headers are untrusted, so causes may form cycles. */
export function buildTree(records: readonly FlowRecord[], linked: readonly LinkedStep[]): readonly FlowNode[] {
  const byTime = records.toSorted(
    (left, right) =>
      left.createdAtMs - right.createdAtMs ||
      left.message.timestampMs - right.message.timestampMs ||
      BY_COUNTER.compare(positionOf(left.message), positionOf(right.message)),
  );
  const copies = Map.groupBy(byTime, ({ id }) => id);
  const steps = Map.groupBy(linked, ({ id }) => id);
  const nodes = inSendingOrder([...copies.keys()]).map((id) => nodeOf(id, copies.get(id)!, steps.get(id) ?? []));
  const effects = Map.groupBy(nodes, ({ causeId }) => causeId ?? '');
  const ordered = new Map<string, FlowNode>();
  const visit = (node: FlowNode, depth: number): void => {
    if (ordered.has(node.id)) return;
    const isCauseMissing = node.causeId !== undefined && !copies.has(node.causeId);
    ordered.set(node.id, { ...node, depth, ...(isCauseMissing && { isCauseMissing }) });
    for (const effect of effects.get(node.id) ?? []) visit(effect, depth + 1);
  };
  for (const node of nodes) if (node.causeId === undefined || !copies.has(node.causeId)) visit(node, 0);
  for (const node of nodes) visit(node, 0);
  return [...ordered.values()];
}

/**
 * Reorders the ids of each bus among themselves, by the counter that they end with. Times cannot do that: several
 * messages share a millisecond, and a request is stamped only once it is on its way.
 */
function inSendingOrder(byTime: readonly string[]): string[] {
  const busOf = (id: string): string => id.replace(/\.\d+$/, '');
  const byBus = Map.groupBy(byTime.toSorted(BY_COUNTER.compare), busOf);
  return byTime.map((id) => byBus.get(busOf(id))!.shift()!);
}

function nodeOf(id: string, records: readonly FlowRecord[], linked: readonly LinkedStep[]): FlowNode {
  const first =
    records.find(({ step }) => step.type === 'sent') ??
    records.find(({ step }) => step.type !== 'reply') ??
    records[0]!;
  const { destination: channel, destinationKind: kind, source, jobId, message, inbox, causeId } = first;
  const sender = source ?? (inbox && baseOf(inbox, 'inbox'));
  // A redrive that wrote a copy of the message would otherwise appear again for its marker.
  const isShown = ({ type, group }: FlowStep): boolean =>
    type === 'redrive' && records.some(({ step }) => step.type === type && step.group === group);
  const others = linked.map(({ step }) => withoutHiddenError(step, records)).filter((step) => !isShown(step));
  const steps = [...stepsOf(records), ...others];
  return {
    id,
    depth: 0,
    kind,
    channel,
    message,
    ...(causeId !== undefined && { causeId }),
    ...(sender !== undefined && { source: sender }),
    ...(jobId !== undefined && { job: { queue: baseOf(channel, 'high'), id: jobId } }),
    steps: steps.toSorted((left, right) => left.atMs - right.atMs || rankOf(left) - rankOf(right)),
  };
}

/**
 * An attempt's error may quote the payload. So its text is hidden with the dead letters of the attempt's group, or if
 * there are none, with the message itself.
 */
function withoutHiddenError(step: FlowStep, records: readonly FlowRecord[]): FlowStep {
  if (step.error === undefined) return step;
  const letters = records.filter(({ step: { type, group } }) => type === 'dead-letter' && group === step.group);
  const isHidden = (letters.length > 0 ? letters : records).every((record) => record.isHidden);
  return isHidden ? { ...step, error: { ...step.error, message: '' } } : step;
}

/** A delayed job passes through several tiers, and a stream has many frames. Each becomes one step. */
function stepsOf(records: readonly FlowRecord[]): readonly FlowStep[] {
  const firstDelay = records.find(({ step }) => step.type === 'delayed');
  const items = records.filter(({ frame }) => frame === 'item');
  const shown = records.filter((record) =>
    record.step.type === 'delayed' ? record === firstDelay : record.frame === undefined || record.frame === 'error',
  );
  const stream = items.slice(0, 1).map(({ step }) => ({ ...step, items: items.length }));
  return [...shown.map(({ step }) => step), ...stream];
}

function rankOf({ type }: FlowStep): number {
  return STEP_ORDER.indexOf(type);
}
