import type { ReactNode } from 'react';
import type { WaitReason } from '../../../../libs/console/src/queues/api-types.js';
import { Notice } from '../ui/index.js';

/** These do not pass with time. */
const BLOCKING: ReadonlySet<WaitReason['code']> = new Set([
  'queue-paused',
  'tenant-paused',
  'no-workers',
  'no-worker-for-kind',
  'workers-stopped',
]);

export function isBlocked(reasons: readonly WaitReason[]): boolean {
  return reasons.some(({ code }) => BLOCKING.has(code));
}

export function reasonsText(reasons: readonly WaitReason[]): string {
  return reasons.map(({ text }) => text).join(' ');
}

interface WaitNoticeProps {
  readonly title: string;
  readonly reasons: readonly WaitReason[] | undefined;
}

export function WaitNotice({ title, reasons = [] }: WaitNoticeProps): ReactNode {
  if (reasons.length === 0) return undefined;
  return (
    <Notice tone={isBlocked(reasons) ? 'warning' : 'info'} title={title}>
      <span className="wrap">{reasonsText(reasons)}</span>
    </Notice>
  );
}
