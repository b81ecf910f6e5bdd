import type { FlowNode, FlowStep } from '../../../../libs/console/src/flow/api-types.js';
import {
  Check,
  Clock,
  CornerDownLeft,
  type IconComponent,
  MailWarning,
  Redo2,
  RotateCw,
  Send,
  Trash2,
  X,
} from '../ui/icons.js';
import { type Tone, formatDuration, plural } from '../ui/index.js';

/** How a step is shown. */
export interface StepStyle {
  readonly label: string;
  readonly detail: string;
  readonly tone: Tone;
  readonly icon: IconComponent;
}

const SEND_VERBS: Partial<Record<FlowNode['kind'], string>> = {
  event: 'Published',
  job: 'Enqueued',
  request: 'Called',
};

const OUTCOMES = new Map<string, Pick<StepStyle, 'label' | 'tone' | 'icon'>>([
  ['succeeded', { label: 'Handled', tone: 'success', icon: Check }],
  ['retried', { label: 'Failed', tone: 'warning', icon: RotateCw }],
  ['cancelled', { label: 'Cancelled', tone: 'neutral', icon: X }],
  ['expired', { label: 'Expired', tone: 'neutral', icon: Clock }],
]);
const FAILED = { label: 'Failed', tone: 'danger', icon: X } as const;

export function styleOf(step: FlowStep, node: FlowNode): StepStyle {
  const { durationMs, group = '', attempt = 0, items, error } = step;
  switch (step.type) {
    case 'sent': {
      const wasDelayed = node.steps.some(({ type }) => type === 'delayed');
      const label = wasDelayed ? 'Due' : (SEND_VERBS[node.kind] ?? 'Sent');
      return { label, detail: node.source && !wasDelayed ? `by ${node.source}` : '', tone: 'accent', icon: Send };
    }
    case 'delayed':
      return { label: 'Delayed', detail: `for ${formatDuration(durationMs)}`, tone: 'neutral', icon: Clock };
    case 'attempt': {
      const outcome = OUTCOMES.get(step.outcome ?? '') ?? FAILED;
      const number = attempt > 1 || outcome.tone !== 'success' ? ` · attempt ${attempt}` : '';
      return {
        ...outcome,
        detail: `${step.outcome === 'succeeded' ? 'by' : 'in'} ${step.service}${number}${step.outcome === 'retried' ? ' · retried' : ''}`,
      };
    }
    case 'reply': {
      const detail = items === undefined ? '' : plural(items, 'item');
      return {
        label: error ? 'Error reply' : 'Reply',
        detail,
        tone: error ? 'danger' : 'success',
        icon: CornerDownLeft,
      };
    }
    case 'dead-letter':
      return {
        label: 'Dead-lettered',
        detail: `after ${plural(attempt, 'attempt')}`,
        tone: 'danger',
        icon: MailWarning,
      };
    case 'redrive':
      return { label: 'Redriven', detail: `for ${group}`, tone: 'info', icon: Redo2 };
    case 'discard':
      return { label: 'Discarded', detail: group, tone: 'neutral', icon: Trash2 };
  }
}

export interface TimeSpan {
  readonly startMs: number;
  readonly endMs: number;
}

export function spanOf(steps: readonly FlowStep[]): TimeSpan {
  return {
    startMs: Math.min(...steps.map(({ atMs }) => atMs)),
    endMs: Math.max(...steps.map(({ atMs, durationMs = 0 }) => atMs + durationMs)),
  };
}

/** The dead letters of a message that have been neither redriven nor discarded. Each of those resolves the oldest one. */
export function openDeadLetters({ steps }: FlowNode): readonly FlowStep[] {
  const open = steps.filter(({ type }) => type === 'dead-letter');
  for (const { type, group } of steps) {
    const index = type === 'redrive' || type === 'discard' ? open.findIndex((letter) => letter.group === group) : -1;
    if (index !== -1) open.splice(index, 1);
  }
  return open;
}

/** An error has no text if that is hidden with its dead letter or job. */
export function errorLine({ code, message }: NonNullable<FlowStep['error']>): string {
  return message === '' ? code : `${code}: ${message}`;
}
