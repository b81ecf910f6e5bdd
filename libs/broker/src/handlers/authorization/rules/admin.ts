import { ApiError, ZERO_UUID } from '@trunkline/kernel';
import { CONFIG_RESOURCE_TYPES } from '@trunkline/broker-metadata';
import {
  AlterConfigs,
  CreatePartitions,
  CreateTopics,
  DeleteTopics,
  DescribeConfigs,
  IncrementalAlterConfigs,
  errorCode,
} from '@trunkline/kafka-protocol';
import { type Access, DENIED } from '../../../authorization/access.js';
import { type GuardedCall, type Rule, handleAllowed, rule } from '../rule.js';

/** From this version on, DeleteTopics may name topics by id. */
const DELETE_BY_ID_SINCE = 6;
const UNKNOWN_TOPIC = new ApiError('UNKNOWN_TOPIC_OR_PARTITION', 'The topic does not exist');
/** What CreateTopics reports about a new topic without DescribeConfigs on it. */
const HIDDEN_CONFIGS = {
  topicConfigErrorCode: errorCode(DENIED.Topic.code),
  numPartitions: -1,
  replicationFactor: -1,
  configs: [],
};

/** The rules of the APIs that manage topics and configs. */
export const ADMIN_RULES: readonly Rule[] = [
  rule(CreateTopics, async (request, call) => {
    const { access } = call;
    const response = await handleAllowed(request, call, 'topics', 'topics', ({ name }) =>
      access.allows('Create', 'Cluster') ? undefined : access.check('Create', 'Topic', name),
    );
    const topics = response.topics.map((topic) =>
      topic.errorCode !== 0 || access.allows('DescribeConfigs', 'Topic', topic.name)
        ? topic
        : { ...topic, ...HIDDEN_CONFIGS },
    );
    return { ...response, topics };
  }),

  rule(DeleteTopics, (request, call) => {
    const { access } = call;
    if (access.allows('Delete', 'Cluster')) return call.handle(request);
    if (call.apiVersion < DELETE_BY_ID_SINCE) {
      return handleAllowed(request, call, 'topicNames', 'responses', (name) => checkDeletion(name, call));
    }
    return handleAllowed(request, call, 'topics', 'responses', ({ name, topicId }) => {
      if (topicId === ZERO_UUID) return name === null ? undefined : checkDeletion(name, call);
      return access.checkTopicId('Describe', topicId) ?? access.checkTopicId('Delete', topicId);
    });
  }),

  rule(CreatePartitions, (request, call) =>
    handleAllowed(request, call, 'topics', 'results', ({ name }) => call.access.check('Alter', 'Topic', name)),
  ),

  rule(DescribeConfigs, (request, call) =>
    handleAllowed(request, call, 'resources', 'results', (one) => checkConfigs('DescribeConfigs', one, call.access)),
  ),

  rule(AlterConfigs, (request, call) =>
    handleAllowed(request, call, 'resources', 'responses', (one) => checkConfigs('AlterConfigs', one, call.access)),
  ),

  rule(IncrementalAlterConfigs, (request, call) =>
    handleAllowed(request, call, 'resources', 'responses', (one) => checkConfigs('AlterConfigs', one, call.access)),
  ),
];

/** A client that may describe a topic learns that it does not exist, even if it may not delete it. */
function checkDeletion(name: string, { access, components }: GuardedCall<typeof DeleteTopics>): ApiError | undefined {
  if (!access.allows('Describe', 'Topic', name)) {
    return access.check('Delete', 'Topic', name) ?? access.check('Describe', 'Topic', name);
  }
  if (access.allows('Delete', 'Topic', name)) return undefined;
  return components.metadata.image.topics.byName(name) ? access.check('Delete', 'Topic', name) : UNKNOWN_TOPIC;
}

function checkConfigs(
  operation: 'DescribeConfigs' | 'AlterConfigs',
  { resourceType, resourceName }: { readonly resourceType: number; readonly resourceName: string },
  access: Access,
): ApiError | undefined {
  if (resourceType === CONFIG_RESOURCE_TYPES.topic) return access.check(operation, 'Topic', resourceName);
  if (resourceType === CONFIG_RESOURCE_TYPES.group) return access.check(operation, 'Group', resourceName);
  return access.check(operation, 'Cluster');
}
