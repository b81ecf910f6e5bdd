/** The bus names a group `<topic>.<suffix>`. Returns the longest of `topics` that fits. */
export function topicOfGroup(group: string, topics: { has(name: string): boolean }): string | undefined {
  for (let end = group.lastIndexOf('.'); end > 0; end = group.lastIndexOf('.', end - 1)) {
    if (topics.has(group.slice(0, end))) return group.slice(0, end);
  }
  return undefined;
}
