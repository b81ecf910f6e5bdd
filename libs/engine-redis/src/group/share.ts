/**
 * The number of a channel's partitions that a member should own. Shares differ by at most one, and the channel's hash
 * decides which members get the extra ones.
 */
export function shareOf(memberIndex: number, members: number, partitions: number, channelHash: number): number {
  const hasOneMore = (memberIndex + channelHash) % members < partitions % members;
  return Math.floor(partitions / members) + (hasOneMore ? 1 : 0);
}
