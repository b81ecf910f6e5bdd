import { AlterClientQuotas, DescribeClientQuotas } from '@trunkline/kafka-protocol';
import { until } from '@trunkline/test-support';
import { type Scenario, scenarios } from '../scenario.js';

const KEYS = ['request_percentage', 'controller_mutation_rate', 'consumer_byte_rate', 'producer_byte_rate'];
const RATE = 'connection_creation_rate';
const ANY = 2;

const entry = (entity: Record<string, string>, keys: readonly string[], value = 1e6) => ({
  entity: Object.entries(entity).map(([entityType, entityName]) => ({ entityType, entityName })),
  ops: keys.map((key) => ({ key, value, remove: false })),
});
const filter = (...types: string[]) => ({
  components: types.map((entityType) => ({ entityType, matchType: ANY, match: null })),
  strict: false,
});

export const QUOTAS: readonly Scenario[] = scenarios('quotas', {
  'the order of entities and values': async (conversation) => {
    const client = await conversation.connect();
    const subsets = Array.from({ length: 15 }, (_, at) => KEYS.filter((_key, bit) => ((at + 1) >> bit) & 1));
    const entries = [
      ...subsets.map((keys, at) => entry({ user: `u${at}`, ...(at % 2 === 0 && { 'client-id': 'app' }) }, keys)),
      entry({ ip: '192.0.2.1' }, [RATE]),
      entry({ ip: '2001:db8::5' }, [RATE]),
    ];
    await conversation.send(client, 'set', AlterClientQuotas, 1, { entries, validateOnly: false });
    await until('the quotas are set', async () => {
      return (await client.send(DescribeClientQuotas, 1, filter())).entries?.length === entries.length;
    });
    // Where their hashes collide, the order of Kafka's described entities depends on the history of its internal maps.
    for (const types of [[], ['user'], ['client-id'], ['ip'], ['user', 'ip']])
      await conversation.send(client, types.join(), DescribeClientQuotas, 1, filter(...types), {
        unordered: ['entries'],
      });
    const removals = entries.map(({ entity, ops }) => ({ entity, ops: ops.map((op) => ({ ...op, remove: true })) }));
    await conversation.send(client, 'remove', AlterClientQuotas, 1, { entries: removals, validateOnly: false });
  },
  'invalid quotas by IP address': async (conversation) => {
    const entries = [
      ...[0, 1.5, 3e9].map((value, at) => entry({ ip: `192.0.2.${at}` }, [RATE], value)),
      entry({ ip: '192.0.2.5' }, ['producer_byte_rate']),
      entry({ user: 'a' }, [RATE]),
      entry({ ip: '192.0.2.6', user: 'a' }, [RATE]),
      entry({ ip: '192.0.2.9' }, [RATE]),
      entry({ ip: '192.0.2.9' }, [RATE]),
    ];
    const client = await conversation.connect();
    await conversation.send(client, 'validate', AlterClientQuotas, 1, { entries, validateOnly: true });
  },
});
