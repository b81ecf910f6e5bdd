import { type ReactNode, useState } from 'react';
import type { Overview, Problem } from '../../../../libs/console/src/overview/api-types.js';
import { CircleAlert, CircleCheck, CircleHelp, LoaderCircle, TriangleAlert } from '../ui/icons.js';
import { Badge, Button, ButtonLink, Card, plural, withLocalTimes } from '../ui/index.js';

const COLLAPSED_COUNT = 5;

interface ProblemsProps {
  readonly overview: Overview;
  /** The stream has failed, so the overview may be out of date. */
  readonly isStale: boolean;
}

export function Problems({ overview, isStale }: ProblemsProps): ReactNode {
  const [isExpanded, setExpanded] = useState(false);
  const { problems } = overview;
  if (problems.length === 0) return <NoProblems overview={overview} isStale={isStale} />;
  const critical = problems.filter(({ severity }) => severity === 'critical').length;
  const counts = (
    <>
      {critical > 0 && <Badge tone="danger">{critical} critical</Badge>}
      {critical < problems.length && <Badge tone="warning">{plural(problems.length - critical, 'warning')}</Badge>}
    </>
  );
  return (
    <Card title="Problems" actions={counts} flush>
      <ul className="problems">
        {problems.slice(0, isExpanded ? undefined : COLLAPSED_COUNT).map((problem) => (
          <ProblemItem key={problem.id} problem={problem} />
        ))}
      </ul>
      {problems.length > COLLAPSED_COUNT && (
        <div className="problems-footer">
          <Button variant="ghost" small aria-expanded={isExpanded} onClick={() => setExpanded(!isExpanded)}>
            {isExpanded ? 'Show fewer' : `Show all ${problems.length}`}
          </Button>
        </div>
      )}
    </Card>
  );
}

function ProblemItem({ problem: { severity, title, detail, action } }: { readonly problem: Problem }): ReactNode {
  const Icon = severity === 'critical' ? CircleAlert : TriangleAlert;
  return (
    <li className="problem">
      <span className={`problem-icon tone-${severity === 'critical' ? 'danger' : 'warning'}`}>
        <Icon role="img" aria-label={severity} />
      </span>
      <div className="grow wrap">
        <strong>{title}</strong>
        <p className="muted small">{withLocalTimes(detail)}</p>
      </div>
      <ButtonLink small href={action.href}>
        {action.label}
      </ButtonLink>
    </li>
  );
}

const STATES = {
  healthy: {
    tone: 'success',
    icon: <CircleCheck />,
    title: 'No problems',
    detail: 'Handlers, queues, dead letters, calls and partitions were checked just now.',
  },
  checking: {
    tone: 'neutral',
    icon: <LoaderCircle className="spin" />,
    title: 'Checking…',
    detail: 'Some checks are still running.',
  },
  unknown: {
    tone: 'neutral',
    icon: <CircleHelp />,
    title: 'Health is unknown',
    detail: 'The console could not run every check, so it may be missing problems.',
  },
} as const;

function NoProblems({ overview: { status, unchecked }, isStale }: ProblemsProps): ReactNode {
  const hasFailed = isStale || unchecked.some(({ reason }) => reason !== undefined);
  const { tone, icon, title, detail } = STATES[hasFailed ? 'unknown' : status === 'healthy' ? status : 'checking'];
  return (
    <section className="card problem" aria-label="Problems">
      <span className={`problem-icon tone-${tone}`}>{icon}</span>
      <div className="grow">
        <strong>{title}</strong>
        <p className="muted small">{detail}</p>
      </div>
    </section>
  );
}
