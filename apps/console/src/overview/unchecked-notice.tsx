import type { ReactNode } from 'react';
import type { UncheckedAreas } from '../../../../libs/console/src/services/api-types.js';
import { Notice } from '../ui/index.js';

/** Whether the server has listed its groups. If it has not, an empty page does not mean that nothing exists. */
export function areGroupsListed({ unchecked }: UncheckedAreas): boolean {
  return !unchecked.some(({ area }) => /groups/i.test(area));
}

/** Lists the checks that have failed, with those that share a reason on one line. */
export function UncheckedNotice({ unchecked }: UncheckedAreas): ReactNode {
  const reasons = [...new Set(unchecked.flatMap(({ reason }) => reason ?? []))];
  if (reasons.length === 0) return null;
  const areasWith = (reason: string): string[] =>
    unchecked.flatMap((each) => (each.reason === reason ? each.area : []));
  return (
    <Notice tone="warning" title="Not everything could be checked">
      {reasons.map((reason) => (
        <div key={reason}>
          {areasWith(reason).join(', ')}: <span className="muted">{reason}</span>
        </div>
      ))}
    </Notice>
  );
}
