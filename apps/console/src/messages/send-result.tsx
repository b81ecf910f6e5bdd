import type { ReactNode } from 'react';
import { Link } from 'wouter';
import type { SendResponse, SendableContract } from '../../../../libs/console/src/send/api-types.js';
import { path, withParams } from '../api/index.js';
import { Workflow } from '../ui/icons.js';
import { ButtonLink, Notice, formatDuration, plural } from '../ui/index.js';
import { Payload } from './payload.js';

interface ResultProps {
  readonly contract: SendableContract;
  readonly response: SendResponse;
}

/** The outcome of a send, with the replies of a call. */
export function SendResult({ contract, response }: ResultProps): ReactNode {
  const { id, channel, sentAtMs, jobId, replies = [], failures = [], notes } = response;
  const flow = (
    <ButtonLink small icon={Workflow} href={withParams(path`/flow/${id}`, { channel, at: sentAtMs })}>
      Show flow
    </ButtonLink>
  );
  return (
    <>
      <Notice tone={failures.length > 0 ? 'warning' : 'success'} title={titleOf(contract, response)} action={flow}>
        {jobId === undefined ? (
          <code>{id}</code>
        ) : (
          <Link href={path`/queues/${contract.name}/jobs/${jobId}`}>Open the job</Link>
        )}
      </Notice>
      {failures.map(({ code, message }, index) => (
        <Notice key={index} tone="danger" title={code}>
          {message}
        </Notice>
      ))}
      {replies.map((reply, index) => (
        <section key={index} className="payload" aria-label="Reply">
          <h3>{replies.length === 1 ? 'Reply' : `Reply ${index + 1}`}</h3>
          <Payload payload={reply} />
        </section>
      ))}
      {notes.map((note) => (
        <Notice key={note}>{note}</Notice>
      ))}
    </>
  );
}

function titleOf({ kind, name }: SendableContract, { replies = [], failures = [], durationMs }: SendResponse): string {
  if (kind === 'topic') return `Published to ${name}`;
  if (kind === 'queue') return `Enqueued in ${name}`;
  const outcome = replies.length === 0 && failures.length > 0 ? 'Failed' : plural(replies.length, 'reply', 'replies');
  return `${outcome} after ${formatDuration(durationMs)}`;
}
