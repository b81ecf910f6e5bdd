import type { AnnouncedCodec, AnnouncedContract } from '@trunkline/bus/engine';
import { hasRole } from '@trunkline/kernel';
import type { ConsoleContext } from '../core/context.js';
import { HttpError, type Route, type RouteRequest, notListed } from '../core/route.js';
import { isRecord } from '../core/values.js';
import type { PayloadDecoder } from '../payloads/decoder.js';
import type { ServiceDirectory } from '../services/directory.js';
import type { SendRequest, SendResponse, SendableContract } from './api-types.js';
import { describeContract, encodeInput, whyUnsupported } from './payload-input.js';
import { sendMessage } from './send-message.js';
import { codecOfKind } from '../payloads/event-kinds.js';

const MAX_PENDING_SENDS = 8;

export function sendRoutes(context: ConsoleContext, directory: ServiceDirectory, decoder: PayloadDecoder): Route[] {
  let pending = 0;

  async function listContracts(): Promise<readonly SendableContract[]> {
    await directory.ready();
    const contracts = [...directory.contracts().values()].filter(({ name }) => !isSchedule(name));
    return contracts.map(describeContract).toSorted((left, right) => left.name.localeCompare(right.name));
  }

  async function send({ body, signal }: RouteRequest): Promise<SendResponse> {
    const { contract: name, payload, ...options } = parseSendRequest(body);
    await directory.ready();
    const announced = isSchedule(name) ? undefined : directory.contract(name);
    if (announced === undefined) throw notListed(`announced contract ${name}`, directory.whyIncomplete);
    const contract =
      options.kind === undefined ? announced : { ...announced, payload: kindCodec(announced, options.kind) };
    const unsupported = whyUnsupported(contract.kind, contract.payload);
    if (unsupported !== undefined) throw new HttpError(400, `${name}: ${unsupported}`);
    if (payload === null && (contract.kind !== 'topic' || contract.settings['tombstones'] !== true)) {
      throw new HttpError(400, `${name} does not allow tombstones.`);
    }
    const { delayMs, priority, kind, tenant, set } = options;
    if (payload === null && kind !== undefined) throw new HttpError(400, 'A tombstone has no kind.');
    if (contract.kind !== 'queue' && (delayMs ?? priority ?? tenant ?? set) !== undefined) {
      throw new HttpError(
        400,
        `delayMs, priority, tenant and set apply only to queues, and ${name} is a ${contract.kind}.`,
      );
    }
    const { bytes: value, notes } =
      payload === null ? { bytes: null, notes: [] } : await encodeInput(contract, payload);
    if (pending >= MAX_PENDING_SENDS) throw new HttpError(429, 'Too many sends are in flight. Try again shortly.');
    pending += 1;
    try {
      const response = await sendMessage(context, decoder, { ...options, contract, value, signal });
      const unchecked =
        contract.kind === 'queue' && kind !== undefined ? ['The payload of a kind is not validated.'] : [];
      return { ...response, notes: [...notes, ...unchecked, ...response.notes] };
    } finally {
      pending -= 1;
    }
  }

  return [
    { kind: 'query', path: '/messages/contracts', handle: listContracts },
    { kind: 'action', path: '/messages/send', isDestructive: false, handle: send },
  ];
}

function kindCodec(contract: AnnouncedContract, kind: string): AnnouncedCodec {
  if (contract.kind === 'queue') {
    // Only the version of a kind of job is announced, and the schema of its queue does not apply to it.
    const versions = contract.jobKindVersions?.filter(({ name }) => name === kind).map(({ version }) => version);
    return { contentType: 'application/json', version: Math.max(1, ...(versions ?? [])) };
  }
  const codec = codecOfKind(contract, kind);
  if (codec !== undefined) return codec;
  throw new HttpError(400, `No service announces the kind ${JSON.stringify(kind)} of ${contract.name}.`);
}

/** The queue of a schedule carries ticks that only the bus may write. */
function isSchedule(name: string): boolean {
  return hasRole(name, 'schedule');
}

function parseSendRequest(body: unknown): SendRequest {
  if (!isRecord(body)) throw new HttpError(400, 'The body must be a JSON object.');
  const { contract, payload, key, headers, delayMs, priority, kind, tenant, set } = body;
  const check = (isValid: boolean, rule: string): void => {
    if (!isValid) throw new HttpError(400, rule);
  };
  check(typeof contract === 'string' && contract.length <= 249, 'contract must be the name of a contract.');
  check(typeof payload === 'string' || payload === null, 'payload must be a string, or null for a tombstone.');
  for (const [name, value] of Object.entries({ key, kind, tenant, set }))
    check(value === undefined || typeof value === 'string', `${name} must be a string.`);
  check(
    headers === undefined || (isRecord(headers) && Object.values(headers).every((each) => typeof each === 'string')),
    'headers must be an object of strings.',
  );
  check(
    delayMs === undefined || (typeof delayMs === 'number' && Number.isSafeInteger(delayMs) && delayMs >= 0),
    'delayMs must be a non-negative integer.',
  );
  check(
    priority === undefined || priority === 'high' || priority === 'normal' || typeof priority === 'number',
    'priority must be high, normal or a number.',
  );
  return { contract, payload, key, headers, delayMs, priority, kind, tenant, set } as SendRequest;
}
