import type { Admin } from '../admin.js';

/** The topic config that makes a topic a queue of a Trunkline broker's job store. */
export const JOB_STORE_CONFIG = 'trunkline.job.store';

/** Those of `topics` that are queues of the job store. A topic whose configs cannot be described needs `orUnknown`. */
export async function jobStoreTopics(
  admin: Admin,
  topics: readonly string[],
  { orUnknown = false }: { readonly orUnknown?: boolean } = {},
): Promise<Set<string>> {
  if (topics.length === 0) return new Set();
  const resources = topics.map((name) => ({ type: 'topic', name }) as const);
  const described = await admin.configs.describe(resources, { names: [JOB_STORE_CONFIG] });
  const isQueue = (resource: (typeof resources)[number]): boolean =>
    (orUnknown && described.get(resource)?.ok !== true) ||
    described.get(resource)?.value?.get(JOB_STORE_CONFIG)?.value?.trim().toLowerCase() === 'true';
  return new Set(resources.filter(isQueue).map(({ name }) => name));
}
