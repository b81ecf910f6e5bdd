// The first start of a pattern that may not write to `trunkline.pauses`, stored as a group's offset metadata.
import { text, topic, topicPattern } from '@trunkline/bus';
import { waitFor } from '../../../wait.mjs';

/** The clients do not log in, and may do everything that no ACL denies. A cluster would need them as super users. */
export const BROKER_SETTINGS = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'allow.everyone.if.no.acl.found': 'true',
};

const PAUSES = 'trunkline.pauses';
const Tenants = topicPattern(/^tenant\./, text());
const tenant = (name) => topic(`tenant.${name}`, text(), { partitions: 1 });

const acl = (permission, operation, resourceType, resourceName) => {
  const who = { principal: 'User:ANONYMOUS', host: '*' };
  return { ...who, permission, operation, resourceType, resourceName, patternType: 'literal' };
};
const NO_WRITE = [acl('allow', 'all', 'topic', PAUSES), acl('deny', 'write', 'topic', PAUSES)];
/** The old topic gets no position, so only the note tells it from the new one. */
const NO_POSITION = acl('deny', 'read', 'group', 'tenant.old.billing');

export async function write(store) {
  const admin = store.newClient().admin();
  (await admin.acls.create([...NO_WRITE, NO_POSITION])).check();
  const { bus: sender } = await store.startBus('tenants');
  await sender.publish(tenant('old'), 'old history');
  const { bus } = await store.startBus('billing');
  bus.subscribe(Tenants, () => {}, { from: 'latest' });
  await waitFor('the note', async () => (await notes(admin)).includes('["tenant.old"]'));
  await bus.close();
  (await admin.acls.delete([NO_POSITION])).check();
  await sender.publish(tenant('new'), 'new first');
}

export async function read(store) {
  const { bus } = await store.startBus('billing');
  const events = [];
  await bus.subscribe(Tenants, (event) => void events.push(event), { from: 'latest' }).ready();
  for (const name of ['old', 'new']) await bus.publish(tenant(name), `${name} last`);
  await waitFor('the last events', () => events.includes('old last') && events.includes('new last'));
  // The redrives of named-broadcast.mjs wait for this right.
  (await store.newClient().admin().acls.delete([NO_WRITE[1]])).check();
  return [...new Set(events)].toSorted((a, b) => a.localeCompare(b));
}

export const expected = () => ['new first', 'new last', 'old last'];

async function notes(admin) {
  const first = { topic: PAUSES, partition: 0 };
  const groups = (await admin.groups.list()).filter(({ groupId }) => groupId.startsWith('tenant.tl-pattern-'));
  const offsets = await admin.groups.listOffsets(groups.map(({ groupId }) => ({ groupId, partitions: [first] })));
  return groups.map(({ groupId }) => offsets.value(groupId).value(first)?.metadata);
}
