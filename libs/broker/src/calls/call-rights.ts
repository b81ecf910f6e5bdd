import { type CallerFrame, decodeMessage } from '@trunkline/call-router';
import { respondersGroup } from '@trunkline/kernel';
import type { Access } from '../authorization/access.js';
import { replyDenial } from '../authorization/named-topics.js';

// Each function returns the message of a denial, or undefined. Without `access`, the broker has no authorizer.

/** A caller needs what a producer of the call's requests needs. */
export function callerDenial(access: Access | undefined, call: string): string | undefined {
  const error = access?.check('Write', 'Topic', call);
  return error && `topic ${call}: ${error.code}: sending a request requires Write on the topic`;
}

/** A responder needs what a member of the call's group needs. */
export function responderDenial(access: Access | undefined, call: string): string | undefined {
  const group = respondersGroup(call);
  const ofGroup = access?.check('Read', 'Group', group);
  if (ofGroup !== undefined) return `group ${group}: ${ofGroup.code}: responding requires Read on the group`;
  const ofTopic = access?.check('Read', 'Topic', call);
  return ofTopic && `topic ${call}: ${ofTopic.code}: responding requires Read on the topic`;
}

/** A responder writes the frames of a stream, and its copy of a reply, to the inbox that the request names. */
export function inboxDenial(access: Access | undefined, frame: CallerFrame): string | undefined {
  if (access === undefined || access.isSuperUser || frame.kind !== 'request') return undefined;
  const message = decodeMessage(frame.body);
  const error = message && replyDenial(access, message.headers);
  return error && `topic ${frame.call}: ${error.code}: ${error.detail}`;
}
