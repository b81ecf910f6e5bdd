import { ApiError } from '@trunkline/kernel';
import { SUPPORTED_FEATURES, type MetadataManager, type QuorumMetadataLog } from '@trunkline/broker-metadata';
import {
  ApiVersions,
  EXTENSION_APIS,
  EXTENSION_SOFTWARE_NAME,
  OpenCalls,
  OpenPush,
  OpenRelay,
  PushControl,
  type ResponseOf,
  errorCode,
} from '@trunkline/kafka-protocol';
import type { BrokerConfig } from '../../config/broker-config.js';
import { NODE_SOFTWARE_NAME } from '../../peers/peer-versions.js';
import type { TrunklineConnections } from '../../server/trunkline-connections.js';
import { type AnyHandler, handler, shownVersions } from '../../server/handler.js';
import { PUSH_SETTING } from '../push/30020-30021-push.js';
import { listenerRestriction } from '../relay/relay-policy.js';

interface Dependencies {
  readonly config: BrokerConfig;
  readonly metadata: MetadataManager;
  readonly quorum: QuorumMetadataLog | undefined;
  readonly trunklineConnections: TrunklineConnections;
}

/** From this version on, a client sends its software name and version. */
const NAMES_SOFTWARE_FROM = 3;
/** From this version on, features with a minimum level of 0 may be listed (KAFKA-17011). */
const ZERO_LEVELS_FROM = 4;
/** The APIs that `trunkline.push.enable` turns off. */
const PUSH_APIS: ReadonlySet<number> = new Set([OpenPush.key, PushControl.key, OpenCalls.key]);
const SOFTWARE = /^[a-zA-Z0-9](?:[a-zA-Z0-9\-.]*[a-zA-Z0-9])?$/;

/**
 * ApiVersions (18), v0 to v4: derived from the list of handlers, so the advertised and served APIs cannot differ.
 *
 * The router responds to an unknown version in v0, with the supported range. An invalid software name or version gets
 * INVALID_REQUEST. Inter-node APIs are advertised only to nodes, and extensions only to nodes and Trunkline's client.
 */
export function apiVersions(handlers: readonly AnyHandler[]): AnyHandler<Dependencies> {
  return handler<typeof ApiVersions, Dependencies>({
    api: ApiVersions,
    early: true,
    handle: ({ clientSoftwareName, clientSoftwareVersion }, components, context) => {
      const { apiVersion } = context;
      if (apiVersion >= NAMES_SOFTWARE_FROM) {
        validateSoftware('name', clientSoftwareName);
        validateSoftware('version', clientSoftwareVersion);
        components.trunklineConnections.identified(clientSoftwareName, context);
      }
      const isNode = clientSoftwareName === NODE_SOFTWARE_NAME;
      const isShown = ({ api, between }: AnyHandler): boolean =>
        between !== 'nodes' && (clientSoftwareName === EXTENSION_SOFTWARE_NAME || !EXTENSION_APIS.includes(api));
      const isEnabled = ({ api }: AnyHandler): boolean =>
        api.key === OpenRelay.key
          ? listenerRestriction(components.config, context.listenerName) === undefined
          : !PUSH_APIS.has(api.key) || components.config.flag(PUSH_SETTING);
      const shown = (isNode ? handlers : handlers.filter(isShown)).filter(isEnabled);
      const trunklineNodeId = isNode || clientSoftwareName === EXTENSION_SOFTWARE_NAME ? components.config.nodeId : -1;
      return { errorCode: 0, apiKeys: rangesOf(shown), trunklineNodeId, ...features(components, apiVersion) };
    },
    failed: (_request, error) => ({ errorCode: errorCode(error.code), apiKeys: [] }),
  });
}

/** Adds ApiVersions, which also lists itself, and sorts the handlers by API key. */
export function withApiVersions<Inner>(
  handlers: readonly AnyHandler<Inner>[],
): readonly AnyHandler<Inner & Dependencies>[] {
  const all: AnyHandler<Inner & Dependencies>[] = [...handlers];
  all.push(apiVersions(all));
  return all.toSorted((left, right) => left.api.key - right.api.key);
}

function rangesOf(handlers: readonly AnyHandler[]): ResponseOf<typeof ApiVersions>['apiKeys'] {
  return handlers
    .map((one) => {
      const [minVersion, maxVersion] = shownVersions(one);
      return { apiKey: one.api.key, minVersion, maxVersion };
    })
    .toSorted((left, right) => left.apiKey - right.apiKey);
}

function features(
  { metadata: { image }, quorum }: Dependencies,
  apiVersion: number,
): Partial<ResponseOf<typeof ApiVersions>> {
  const supported = SUPPORTED_FEATURES.filter(
    ({ name, minSupportedVersion }) =>
      (minSupportedVersion > 0 || apiVersion >= ZERO_LEVELS_FROM) &&
      (!name.startsWith('trunkline.') || image.features.has(name)), // Kafka's tools see an extension only once it is used.
  );
  const levels = new Map([...image.features, ['kraft.version', quorum === undefined ? 0 : 1]]);
  const finalized = [...levels].filter(([, level]) => level > 0);
  return {
    supportedFeatures: supported.map(({ name, minSupportedVersion, maxSupportedVersion }) => ({
      name,
      minVersion: minSupportedVersion,
      maxVersion: maxSupportedVersion,
    })),
    finalizedFeaturesEpoch: BigInt(image.endOffset - 1),
    finalizedFeatures: finalized.map(([name, level]) => ({
      name,
      maxVersionLevel: level,
      minVersionLevel: level,
    })),
  };
}

function validateSoftware(what: string, text: string): void {
  if (text.length <= SOFTWARE_LENGTH_MAX && SOFTWARE.test(text)) return;
  throw new ApiError('INVALID_REQUEST', `the software ${what} may contain only letters, digits, dots and hyphens`);
}

/** In characters. Bounds the work of the regular expression. */
const SOFTWARE_LENGTH_MAX = 1024;
