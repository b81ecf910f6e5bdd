import { RemoteError, type RequestOptions, TrunklineError, bytes, call } from '@trunkline/bus';
import { utf8 } from '@trunkline/kernel';
import { type ContractsOption, PayloadConverter, findContract } from '../contracts/payloads.js';
import { Fault, UsageFault } from '../core/fault.js';
import { prettyJson } from '../core/json.js';
import { payloadText } from '../core/payload.js';
import type { Session } from '../core/session.js';
import { plainText } from '../core/table.js';
import { mustBeThere } from '../records/there.js';

export interface RequestFlags extends ContractsOption {
  readonly key?: string;
  readonly header?: Readonly<Record<string, string>>;
  readonly stream?: boolean;
  readonly contentType?: string;
  readonly pretty?: boolean;
}

interface CallPayloads {
  readonly request: PayloadConverter;
  readonly response: PayloadConverter;
  readonly isStream: boolean;
}

export async function request(
  session: Session,
  name: string,
  value: string | undefined,
  options: RequestFlags,
): Promise<void> {
  const payloads = await callPayloads(name, options);
  const { key, header = {}, contentType = payloads?.request.contentType ?? 'application/json' } = options;
  // Protobuf has no null, so its empty request is the message without fields.
  const typed = utf8(value ?? (contentType.startsWith('application/protobuf') && payloads ? '{}' : 'null'));
  const payload = (await payloads?.request.encode(typed)) ?? typed;
  await mustBeThere(session, name);
  const bus = await session.bus();
  const codec = { ...bytes(), contentType };
  const how: RequestOptions = {
    timeoutMs: session.timeoutMs,
    signal: session.signal,
    headers: header,
    ...(key !== undefined && { key }),
  };
  const show = async (reply: Uint8Array): Promise<void> => {
    const warn = (problem: string): void => session.print.note(`response ${problem}`);
    const text = payloadText(payloads?.response.display(reply, [], warn) ?? reply) ?? '';
    await session.print.item({ reply: text }, () => plainText(options.pretty ? prettyJson(text) : text, true));
  };
  try {
    if (payloads?.isStream ?? options.stream === true) {
      const contract = call.stream(name, { request: codec, item: bytes() });
      for await (const item of bus.requestStream(contract, payload, how)) await show(item);
    } else {
      await show(await bus.request(call(name, { request: codec, reply: bytes() }), payload, how));
    }
  } catch (reason) {
    throw await explained(session, name, reason);
  }
}

async function callPayloads(name: string, options: RequestFlags): Promise<CallPayloads | undefined> {
  const contract = await findContract(name, options);
  if (contract === undefined) return undefined;
  if ('codec' in contract) throw new UsageFault(`${name} is a ${contract.kind}, not a call; use "trunkline produce"`);
  if (contract.kind === 'upload') throw new UsageFault(`${name} is an upload call, which "request" does not support`);
  const isStream = contract.kind === 'stream';
  if (options.stream === true && !isStream) throw new UsageFault(`${name} has a single response; remove --stream`);
  const response = new PayloadConverter(name, isStream ? contract.item : contract.reply);
  return { request: new PayloadConverter(name, contract.request), response, isStream };
}

async function explained(session: Session, name: string, reason: unknown): Promise<unknown> {
  if (reason instanceof RemoteError) {
    const { code, text, details } = reason.remote;
    if (session.print.isJson) session.print.result({ error: { code, text, details } }, () => '');
    return new Fault(plainText(`${name} answered ${code}: ${text}`));
  }
  if (!(reason instanceof TrunklineError && reason.code === 'TIMED_OUT')) return reason;
  const group = `${name}.responders`;
  return (await membersOf(session, name, group)) === 0
    ? new Fault(`nobody answers ${name}: the group ${group} has no members; start the service`)
    : reason;
}

async function membersOf(session: Session, name: string, group: string): Promise<number> {
  const redis = await session.redis();
  if (redis !== undefined) return await redis.members(name, group);
  const found = (await (await session.admin()).groups.describe([group])).get(group);
  return found?.ok === true ? found.value.members.length : 0;
}
