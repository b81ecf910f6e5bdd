import { type ApiError, ZERO_UUID } from '@trunkline/kernel';
import {
  DescribeCluster,
  DescribeTopicPartitions,
  Metadata,
  type MetadataRequest,
  errorCode,
} from '@trunkline/kafka-protocol';
import type { Access } from '../../../authorization/access.js';
import { type GuardedCall, type Rule, mapResponse, rule, screen } from '../rule.js';

const CONTROLLER_ENDPOINTS = 2;
/** From this version on, a response may omit the name of a topic. */
const NULL_NAME_SINCE = 12;

type Wanted = NonNullable<MetadataRequest['topics']>[number];

/** The rules of the APIs that describe brokers and topics. */
export const DISCOVERY_RULES: readonly Rule[] = [
  rule(Metadata, (request, call) => {
    const { access, apiVersion } = call;
    const screened = screen(request.topics ?? [], (topic) => checkWanted(topic, request, call));
    const errors = [...(screened?.denied ?? [])].flatMap(([error, topics]) =>
      topics.map(({ name, topicId }) => ({
        errorCode: errorCode(error.code),
        name: topicId !== ZERO_UUID && apiVersion >= NULL_NAME_SINCE ? null : (name ?? ''),
        topicId,
        partitions: [],
      })),
    );
    // In v0 an empty list selects all topics.
    const isNothingLeft = screened?.allowed.length === 0;
    return mapResponse(call.handle({ ...request, topics: screened?.allowed ?? request.topics }), (response) => {
      const visible = isNothingLeft
        ? []
        : response.topics.filter(
            ({ name, errorCode: code }) => code !== 0 || access.allows('Describe', 'Topic', name!),
          );
      const topics = [...visible.map((topic) => withTopicOperations(topic, access)), ...errors];
      return withClusterOperations({ ...response, topics }, access);
    });
  }),

  // The handler leaves out the topics without Describe before it fills a page, so that no cursor names one.
  rule(DescribeTopicPartitions, async (request, call) => {
    const { access } = call;
    const denied = screen(request.topics, ({ name }) => access.check('Describe', 'Topic', name))?.denied ?? [];
    const errors = [...denied].flatMap(([error, topics]) => call.failed({ ...request, topics }, error).topics);
    const response = await call.handle(request);
    return { ...response, topics: [...response.topics.map((topic) => withTopicOperations(topic, access)), ...errors] };
  }),

  rule(DescribeCluster, (request, call) => {
    if (request.endpointType === CONTROLLER_ENDPOINTS) call.access.enforce('Alter', 'Cluster');
    return mapResponse(call.handle(request), (response) => withClusterOperations(response, call.access));
  }),
];

/** A topic needs Describe, and also Create if the request would create it. */
function checkWanted(
  { name, topicId }: Wanted,
  { allowAutoTopicCreation }: MetadataRequest,
  { access, components: { config, metadata } }: GuardedCall<typeof Metadata>,
): ApiError | undefined {
  if (topicId !== ZERO_UUID) return access.checkTopicId('Describe', topicId);
  if (name === null) return undefined;
  const error = access.check('Describe', 'Topic', name);
  if (error !== undefined || metadata.image.topics.byName(name) !== undefined) return error;
  const creates = allowAutoTopicCreation && config.flag('auto.create.topics.enable');
  return creates && !access.allows('Create', 'Cluster') ? access.check('Create', 'Topic', name) : undefined;
}

function withTopicOperations<
  Topic extends { readonly name: string | null; readonly topicAuthorizedOperations?: number | undefined },
>(topic: Topic, access: Access): Topic {
  const { name, topicAuthorizedOperations: all } = topic;
  return all === undefined ? topic : { ...topic, topicAuthorizedOperations: access.reported(all, 'Topic', name ?? '') };
}

function withClusterOperations<Response extends { readonly clusterAuthorizedOperations?: number | undefined }>(
  response: Response,
  access: Access,
): Response {
  const all = response.clusterAuthorizedOperations;
  return all === undefined ? response : { ...response, clusterAuthorizedOperations: access.reported(all, 'Cluster') };
}
