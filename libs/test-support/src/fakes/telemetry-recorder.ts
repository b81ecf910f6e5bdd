import type { OutgoingMessage } from '@trunkline/bus';
import { HEADER } from '@trunkline/bus/engine';
import { MemoryEngine } from '@trunkline/engine-memory';

/** A memory engine that records the writes of telemetry, and lets a test replace their outcome. */
export class TelemetryRecorder extends MemoryEngine {
  readonly written: OutgoingMessage[] = [];
  outcome: (() => Promise<void>) | undefined;

  override publish(messages: readonly OutgoingMessage[]): Promise<void> {
    const [first] = messages;
    if (first?.isBestEffort !== true || first.headers.has(HEADER.recorded)) return super.publish(messages);
    this.written.push(...messages);
    return this.outcome?.() ?? super.publish(messages);
  }
}
