import type { Bus } from '@trunkline/bus';

/** Whether a test has replaced the provider of a bus with an object that cannot run handlers. */
export function isStub(bus: Partial<Bus> | undefined): boolean {
  return typeof bus?.handlerControl?.hold !== 'function';
}
