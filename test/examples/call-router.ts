import { type CallPeer, CallRouter, type PeerFrame, QueueBudget } from '@trunkline/call-router';

export function route(peer: CallPeer, frame: PeerFrame, nowMs: number): void {
  const router = new CallRouter('prices.get', { absentSinceMs: nowMs, budget: new QueueBudget() });
  router.receive(peer, frame, nowMs);
  if (router.needsTicks) router.tick(nowMs);
}
