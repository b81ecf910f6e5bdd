import type { ActiveProducer, Admin, TopicPartition, TransactionDescription } from '@trunkline/kafka-client';

/** A transaction that is open in one partition. */
export interface OpenTransaction extends TopicPartition, ActiveProducer {
  readonly openSince: number;
}

/** An open transaction, and what the coordinators know about its producer. */
export interface CheckedTransaction extends OpenTransaction {
  /** Undefined if no coordinator knows the producer. */
  readonly transactionalId: string | undefined;
  /** Whether no coordinator will write its marker. */
  readonly isHanging: boolean;
}

/** Rejects if a partition cannot be described, because a partial result would look complete. */
export async function openTransactions(
  admin: Admin,
  partitions: readonly TopicPartition[],
): Promise<readonly OpenTransaction[]> {
  if (partitions.length === 0) return [];
  const described = await admin.transactions.describeProducers(partitions);
  return partitions.flatMap(({ topic, partition }) =>
    described.value({ topic, partition }).flatMap(({ openSince, ...producer }) => {
      return openSince === undefined ? [] : [{ topic, partition, ...producer, openSince }];
    }),
  );
}

/** Asks the coordinators about open transactions. Those that end meanwhile are left out. */
export async function checkTransactions(
  admin: Admin,
  open: readonly OpenTransaction[],
): Promise<readonly CheckedTransaction[]> {
  if (open.length === 0) return [];
  const owners = await ownersOf(admin, [...new Set(open.map(({ producerId }) => producerId))]);
  // A transaction that ended normally is unknown to its coordinator too, so the partitions are read a second time.
  const partitions = new Map(open.map((each) => [`${each.topic}/${each.partition}`, each]));
  const stillOpen = new Set((await openTransactions(admin, [...partitions.values()])).map(idOf));
  return open
    .filter((each) => stillOpen.has(idOf(each)))
    .map((each) => {
      const owner = owners.get(each.producerId);
      const isTracked = owner?.partitions.some(
        ({ topic, partition }) => topic === each.topic && partition === each.partition,
      );
      return { ...each, transactionalId: owner?.transactionalId, isHanging: isTracked !== true };
    });
}

async function ownersOf(
  admin: Admin,
  producerIds: readonly bigint[],
): Promise<ReadonlyMap<bigint, TransactionDescription>> {
  const listed = await admin.transactions.list({ producerIds });
  const owners = new Map<bigint, TransactionDescription>();
  if (listed.length === 0) return owners;
  const described = await admin.transactions.describe(listed.map(({ transactionalId }) => transactionalId));
  for (const { transactionalId, producerId } of listed) {
    const hasExpired = described.get(transactionalId)?.error?.is('TRANSACTIONAL_ID_NOT_FOUND') === true;
    if (!hasExpired) owners.set(producerId, described.value(transactionalId));
  }
  return owners;
}

function idOf({ topic, partition, producerId, openSince }: OpenTransaction): string {
  return `${topic}/${partition}/${producerId}/${openSince}`;
}
