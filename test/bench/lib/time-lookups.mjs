import { timeOperations } from './measure.mjs';

const ownResidentMb = () => process.memoryUsage.rss() / 2 ** 20;

/**
 * For use inside a role: times the first call of `find(id)` and the memory that it adds, then later calls after `warm`
 * more. The ids are `job-0` and so on.
 */
export async function timeLookups(find, { jobs, warm }) {
  const lookUp = async (index) => {
    const id = `job-${(Math.floor(jobs / 2) + index * 7_919) % jobs}`;
    if ((await find(id)) === undefined) throw new Error(`${id} was not found`);
  };
  const beforeMb = ownResidentMb();
  const first = await timeOperations(1, 1, lookUp);
  const firstMb = Math.max(0, ownResidentMb() - beforeMb);
  await timeOperations(warm, 1, lookUp);
  const { p50 } = await timeOperations(Math.min(jobs, 1_000), 1, lookUp);
  return { firstMs: first.p50 / 1e3, firstMb, p50, residentMb: ownResidentMb() };
}
