import type { AnnouncedCodec, AnnouncedContract, AnnouncedSettings } from '../../core/monitoring/announcement.js';
import type { Codec } from '../../core/contracts/codec.js';
import { handlerCodecs, senderCodecs } from '../../core/contracts/contract-codecs.js';
import { type Contract, isBroadcastCall, isTracked } from '../../core/contracts/contract.js';
import { eventKindsOf } from '../../core/contracts/event-kinds.js';
import { kindsOf } from '../../core/contracts/job-kinds.js';
import { type JsonSchema, KEYWORD, mapSubschemas } from '../../core/contracts/json-schema.js';

type AnyCodec = Codec<unknown, never>;

/**
 * How deeply subschemas may be nested in an announcement. A console rejects an announcement whose schema has over 64
 * levels of JSON, and each subschema adds up to two.
 */
const SUBSCHEMA_DEPTH_MAX = 30;

/** Building a schema can take milliseconds, and its result never changes. */
const described = new WeakMap<AnyCodec, AnnouncedCodec>();

/** Describes a contract, with or without the schemas of its payloads. */
export function announcedContract(contract: Contract, withSchemas: boolean): AnnouncedContract {
  const describe = withSchemas ? describeCodec : formatOf;
  const [reply] = handlerCodecs(contract);
  const eventKinds = [...eventKindsOf(contract)].map(([name, { codec }]) => ({ name, payload: describe(codec) }));
  const jobKindVersions = [...kindsOf(contract)].flatMap(
    ([
      name,
      {
        codec: { version = 1 },
      },
    ]) => (version > 1 ? { name, version } : []),
  );
  return {
    name: contract.name,
    kind: contract.kind,
    payload: describe(senderCodecs(contract)[0]!),
    ...(reply !== undefined && { reply: describe(reply) }),
    ...(eventKinds.length > 0 && { eventKinds }),
    ...(jobKindVersions.length > 0 && { jobKindVersions }),
    settings: settingsOf(contract),
  };
}

/** Leaves out the options that are not set, and the numbers that JSON cannot hold. */
export function definedSettings(
  settings: Readonly<Record<string, string | number | boolean | undefined>>,
): AnnouncedSettings {
  const isDefined = (value: unknown): boolean =>
    typeof value === 'number' ? Number.isFinite(value) : value !== undefined;
  return Object.fromEntries(Object.entries(settings).filter(([, value]) => isDefined(value))) as AnnouncedSettings;
}

function settingsOf(contract: Contract): AnnouncedSettings {
  const channel = { partitions: contract.partitions, retentionMs: contract.retentionMs };
  if (contract.kind === 'topic') {
    const { compact, tombstones, external, kindHeader } = contract;
    return definedSettings({ ...channel, compact, tombstones, external, kindHeader });
  }
  const { timeoutMs } = contract;
  if (contract.kind !== 'queue') {
    const { redeliver, record } = contract;
    return definedSettings({ ...channel, timeoutMs, broadcast: isBroadcastCall(contract), redeliver, record });
  }
  const { priorities, priorityLevels, sharing, retry, maxWaiting } = contract;
  const kept = isTracked(contract) && {
    keepFinishedMs: contract.keepFinishedMs,
    keepFinishedCount: contract.keepFinishedCount,
    keepFailedMs: contract.keepFailedMs,
    keepFailedCount: contract.keepFailedCount,
    keepPayloads: contract.keepPayloads,
  };
  const jobs = {
    tracked: isTracked(contract),
    priorities,
    priorityLevels,
    sharing,
    maxWaiting,
    attempts: retry.attempts,
  };
  return definedSettings({ ...channel, timeoutMs, ...jobs, ...kept });
}

function formatOf({ contentType, version = 1 }: AnyCodec): AnnouncedCodec {
  return { contentType, ...(version > 1 && { version }) };
}

function describeCodec(codec: AnyCodec): AnnouncedCodec {
  return described.getOrInsertComputed(codec, () => {
    // `serializable` drops a circular schema object before `declaredTypes` walks it, which could take exponential time.
    const given = serializable(() => codec.jsonSchema?.());
    const jsonSchema = given && declaredTypes(given);
    const protobuf = serializable(() => codec.protobuf?.());
    return { ...formatOf(codec), ...(jsonSchema && { jsonSchema }), ...(protobuf && { protobuf }) };
  });
}

/**
 * Reduces a schema to the values that the contract declares, because the console validates its forms with the result.
 * Of the further values that the codec merely tolerates, only `null` is kept. For a field that the codec converts, it
 * tolerates any value, so keeping those would leave the field unchecked.
 */
function declaredTypes(schema: JsonSchema, depth = 0): JsonSchema {
  if (depth > SUBSCHEMA_DEPTH_MAX) return {};
  const mapped = mapSubschemas(schema, (child) => declaredTypes(child, depth + 1));
  const { anyOf, ...rest } = mapped;
  const [declared, others] = Array.isArray(anyOf) ? (anyOf as JsonSchema[]) : [];
  if (declared === undefined || others?.[KEYWORD.tolerated] !== true) return mapped;
  if (others['type'] !== 'null') return { ...declared, ...rest };
  // For an invalid value, the console shows one error message with a list of types, but three with `anyOf`.
  const isSimple = typeof declared['type'] === 'string' && !['enum', 'not', 'anyOf'].some((key) => key in declared);
  return isSimple ? { ...declared, type: [declared['type'], 'null'], ...rest } : mapped;
}

/** A schema library may be unable to express a type in JSON. The contract is then announced without that schema. */
function serializable<T>(build: () => T): T | undefined {
  try {
    const value = build();
    JSON.stringify(value);
    return value;
  } catch {
    return undefined;
  }
}
