import type { ReactNode } from 'react';
import type { JobStateName } from '../../../../libs/console/src/queues/api-types.js';
import { Breakdown, Facts } from '../ui/index.js';
import { aboutName } from './named-list.js';

/** The confirmation of an action on all jobs of a tenant or a set, with their current counts. */
export function affectedJobs(name: string, effect: string, counts: Partial<Record<JobStateName, number>>): ReactNode {
  const shares = Object.entries(counts).flatMap(([state, count]) => (count > 0 ? { name: state, count } : []));
  return (
    <>
      {aboutName(name, effect)}
      <Facts items={[['Affected now', shares.length === 0 ? 'No jobs' : <Breakdown key="jobs" shares={shares} />]]} />
    </>
  );
}
