import type { ReactNode } from 'react';
import type { MessageKind } from '../../../../libs/console/src/payloads/api-types.js';
import { ArrowLeftRight, Clock, CornerDownLeft, ListOrdered, Mail, MailWarning, Radio } from '../ui/icons.js';
import { Badge } from '../ui/index.js';

export const KINDS = {
  event: { label: 'Event', tone: 'accent', icon: Radio },
  job: { label: 'Job', tone: 'info', icon: ListOrdered },
  delayed: { label: 'Delayed', tone: 'warning', icon: Clock },
  request: { label: 'Call', tone: 'success', icon: ArrowLeftRight },
  reply: { label: 'Reply', tone: 'success', icon: CornerDownLeft },
  'dead-letter': { label: 'Dead letter', tone: 'danger', icon: MailWarning },
  message: { label: 'Message', tone: 'neutral', icon: Mail },
} as const;

export function KindBadge({ kind }: { readonly kind: MessageKind }): ReactNode {
  const { label, tone, icon: Icon } = KINDS[kind];
  return (
    <Badge tone={tone}>
      <Icon />
      {label}
    </Badge>
  );
}
