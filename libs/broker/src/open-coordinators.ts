import type { CloseStack } from './core/close-stack.js';
import type { BrokerComponents } from './components.js';
import { type HostResources, resourceLimits } from './config/resource-limits.js';
import { GroupCoordinator } from './groups/group-coordinator.js';
import { GlobalLimits } from './limits/global-limits.js';
import { Shares } from './share/shares.js';
import { openTransactions } from './transactions/open-transactions.js';

type Platform = 'config' | 'clock' | 'random' | 'logger' | 'crc32c' | 'compression' | 'scheduler';
type Dependencies = Pick<
  BrokerComponents,
  Platform | 'metadata' | 'autoTopics' | 'replicas' | 'peers' | 'markers' | 'producerIds'
>;
type Coordinators = Pick<
  BrokerComponents,
  'groups' | 'transactions' | 'transactionVerifier' | 'shares' | 'globalLimits'
>;

/** Opens the coordinators of groups, transactions, share groups and global limits, and arranges for their closing. */
export async function openCoordinators(
  deps: Dependencies,
  { runId, resources }: { readonly runId?: string; readonly resources?: HostResources },
  closeStack: CloseStack,
): Promise<Coordinators> {
  const limits = resourceLimits(deps.config, resources);
  const groupOptions = { runId, stateBytesMax: limits.groupStateBytesMax };
  const groups = await GroupCoordinator.open({ ...deps, ...groupOptions });
  closeStack.add(async () => groups.close());
  const transactional = await openTransactions({ ...deps, stateBytesMax: limits.transactionStateBytesMax });
  closeStack.add(async () => transactional.transactions.close());
  const shares = await Shares.open({ ...deps, ...groupOptions, groups });
  closeStack.add(async () => shares.close());
  const globalLimits = await GlobalLimits.open(deps, resources);
  closeStack.add(async () => globalLimits.close());
  return { groups, ...transactional, shares, globalLimits };
}
