import type { Bus } from '@trunkline/bus';

/**
 * Whether a test has replaced the provider of a bus with an object that cannot run handlers. A deep mock has every member,
 * but none is a string. `instanceof` would reject a real bus from the package's other module format.
 */
export function isStub(bus: Partial<Bus> | undefined): boolean {
  try {
    return typeof bus?.handlerControl?.hold !== 'function' || typeof bus.connection?.sharedTopicPrefix !== 'string';
  } catch {
    return true; // It has the prototype of `Bus`, but not the private fields that its getters read.
  }
}
