import type { PlannedAcl, PlannedTopic, ResourcePlan } from '@trunkline/bus';
import { type TableView, formatTable } from '../core/table.js';

export function formatPlan({ topics, groups, acls, optional, rest }: ResourcePlan, isColored: boolean): string {
  const groupTable = {
    head: ['group', 'topics'],
    rows: groups.map(({ name, topics: read }) => [name, read.join(', ')]),
    empty: 'no groups',
  };
  const format = (...tables: TableView[]): string[] => tables.map((table) => formatTable(table, isColored));
  const sections = format(topicTable(topics), groupTable, rightsTable(acls));
  if (optional !== undefined) {
    sections.push(
      'optional, for monitoring and cleanup:',
      ...format(topicTable(optional.topics), rightsTable(optional.acls)),
    );
  }
  if (rest !== undefined) {
    const rows = rest.channels.map((channel) => [channel, rest.engine]);
    sections.push(...format({ head: ['queue, schedule or call', 'engine'], rows, empty: `nothing on ${rest.engine}` }));
  }
  return sections.join('\n\n');
}

export function topicTable(topics: readonly PlannedTopic[]): TableView {
  return {
    head: ['topic', 'partitions', 'replicas', 'configs'],
    rows: topics.map(({ name, partitions, replicationFactor, configs }) => {
      const settings = Object.entries(configs).map(([config, value]) => `${config}=${value}`);
      return [name, partitions, replicationFactor, settings.join(' ') || undefined];
    }),
    empty: 'no topics',
  };
}

/** One row for each resource. */
function rightsTable(acls: readonly PlannedAcl[]): TableView {
  const byResource = Map.groupBy(acls, (acl) => `${acl.resourceType} ${acl.resourceName} ${acl.patternType}`);
  const rows = [...byResource.values()].map((rights) => {
    const { resourceType, resourceName, patternType } = rights[0]!;
    const operations = rights.map(({ operation }) => operation).join(',');
    const neededBy = new Set(rights.flatMap((right) => right.neededBy));
    return [resourceType, resourceName, patternType, operations, [...neededBy].join(', ')];
  });
  return { head: ['resource', 'name', 'pattern', 'operations', 'needed by'], rows, empty: 'no ACLs' };
}
