import type { ReactNode } from 'react';
import type {
  ServiceDetail,
  ServiceHandler,
  ServiceInstance,
  Settings,
} from '../../../../libs/console/src/map/api-types.js';
import { path, useApi } from '../api/index.js';
import { Badge, Facts, Loaded, Time, formatCount, formatDuration, formatRate, withLocalTimes } from '../ui/index.js';
import { STATE_TONES, STATUS_TONES } from './tones.js';

/** The instances, handlers and settings of a service. */
export function ServicePanel({ name }: { readonly name: string }): ReactNode {
  const query = useApi<ServiceDetail>(path`/services/${name}`);
  return (
    <Loaded query={query}>
      {({ instances, handlers }) => (
        <>
          <section aria-label="Instances">
            <h3>Instances</h3>
            {instances.map((instance) => (
              <Instance key={instance.instance} instance={instance} />
            ))}
          </section>
          <section aria-label="Handlers">
            <h3>Handlers</h3>
            {handlers === undefined && (
              <p className="muted">The handlers are unknown, because no announcements reach the console.</p>
            )}
            {handlers?.length === 0 && <p className="muted">No handlers are running.</p>}
            {handlers?.map((handler) => (
              <Handler key={`${handler.name} ${handler.group}`} handler={handler} />
            ))}
          </section>
          <section aria-label="Settings">
            <h3>Settings</h3>
            <Facts items={distinctSettings(instances.map(({ settings }) => settings))} />
          </section>
        </>
      )}
    </Loaded>
  );
}

function Instance({
  instance: { instance, host, pid, engine, status, reason, uptimeMs, seenAtMs },
}: {
  readonly instance: ServiceInstance;
}): ReactNode {
  return (
    <details className="map-item">
      <summary>
        <span className="grow truncate">
          {host ?? instance} {pid !== undefined && <span className="muted">pid {pid}</span>}
        </span>
        <Badge tone={STATUS_TONES[status]} dot>
          {status}
        </Badge>
      </summary>
      <Facts
        items={[
          ['Reason', reason],
          ['Instance', <code key="id">{instance}</code>],
          ['Engine', engine],
          ['Uptime', formatDuration(uptimeMs)],
          ['Announced', <Time key="seen" ms={seenAtMs} />],
        ]}
      />
    </details>
  );
}

function Handler({ handler }: { readonly handler: ServiceHandler }): ReactNode {
  const { name, group, state, reason, schedule, rate, inFlight, handled, retried, deadLettered, settings } = handler;
  const skipped = handler.skippedKinds && Object.entries(handler.skippedKinds);
  return (
    <details className="map-item" open={reason !== undefined}>
      <summary>
        <span className="grow truncate" title={name}>
          {name}
        </span>
        <span className="muted small">{formatRate(rate?.perSecond)}</span>
        <Badge tone={STATE_TONES[state]} dot>
          {state}
        </Badge>
      </summary>
      <Facts
        items={[
          ['Reason', reason && withLocalTimes(reason)],
          ['Group', group],
          ['Kinds', handler.eventKinds?.map((kind) => kind || '(all others)').join(', ')],
          ['Schedule', schedule],
          ['In flight', formatCount(inFlight)],
          ['Handled', formatCount(handled)],
          ['Retried', formatCount(retried)],
          ['Dead-lettered', formatCount(deadLettered)],
          ['Skipped', skipped?.map(([kind, count]) => `${kind}: ${formatCount(count)}`).join(', ')],
          ...distinctSettings([settings]),
        ]}
      />
    </details>
  );
}

/** Each setting with its values, of which there are several if instances differ. */
function distinctSettings(all: readonly Settings[]): readonly (readonly [string, string])[] {
  const values = new Map<string, Set<string>>();
  for (const [name, value] of all.flatMap((settings) => Object.entries(settings))) {
    values.set(name, (values.get(name) ?? new Set<string>()).add(String(value)));
  }
  return [...values].map(([name, distinct]) => [name, [...distinct].join(', ')]);
}
