import type { Bus } from '@trunkline/bus';

/**
 * Whether a test has replaced the provider of a bus with an object that cannot run handlers. A deep mock has every member,
 * but none is a string. `instanceof` would reject a real bus from the package's other module format.
 */
export function isStub(bus: Partial<Bus> | undefined): boolean {
  if (typeof bus?.service !== 'string') return true; // The getters throw if it has only the prototype of `Bus`.
  return typeof bus.handlerControl?.hold !== 'function' || typeof bus.connection?.sharedTopicPrefix !== 'string';
}
