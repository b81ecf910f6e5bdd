import type { OutgoingMessage } from '@trunkline/bus/engine';
import { JOB_HEADER, JOB_STATES, type JobRetention, type JobState, jobOptionsOf } from '@trunkline/job-store';
import { utf8 } from '@trunkline/kernel';
import { type Context, type Operations, SETS, TENANTS } from './redis-job-model-features.js';

// The operations of redis-job-store-model.spec.ts that use `EngineQueue.admin`, and what comes with it.

const RETRY_HEADERS = ['{"attempts":3}', '{"attempts":100,"backoff":{}}', '{"attempts":101}', '{"attempts":2.5}', '{}'];

type Message = OutgoingMessage & { readonly value: Uint8Array; readonly headers: Map<string, Uint8Array> };

interface RepairContext extends Context {
  readonly message: (uniform?: Record<string, number>) => Message;
  readonly publish: (messages: readonly OutgoingMessage[]) => Promise<void>;
}

export function repairOperations(context: RepairContext, retention: JobRetention): Operations {
  const { queue, worker, machine, now, chance, oneOf, anyId, lease, info } = context;
  const admin = queue.admin;
  const scope = () => ({
    kind: oneOf([undefined, undefined, '', 'mail']),
    tenant: chance(0.4) ? oneOf([...TENANTS, '']) : undefined,
    set: chance(0.4) ? oneOf([...SETS, '']) : undefined,
  });
  const idIn = (...states: JobState[]) =>
    oneOf([anyId(), ...machine.list({ order: 'id', limit: 5, states }).jobs.map(({ id }) => id!)]);
  const offsetNear = (id: string) => (machine.lookup(id)?.offset ?? 0) + oneOf([0, 0, 0, 1]);

  async function send(messages: readonly Message[]) {
    const admissions: string[] = [];
    await context.publish(messages.map((each) => ({ ...each, onAdmission: (value) => admissions.push(value) })));
    const expected = messages.map(({ key = null, value, headers }) => {
      const [offset, bytes] = [machine.nextOffset, value.length + (key?.length ?? 0)];
      machine.add({ ...jobOptionsOf(headers), offset, bytes, timestampMs: now().wallMs, key }, now());
      return machine.admission(offset);
    });
    return [admissions, expected] as const;
  }

  return {
    async failWithDetails() {
      const details = { stack: oneOf([undefined, 'at é', 's'.repeat(4_001)]), maxAttempts: oneOf([undefined, 4, 999]) };
      const outcome = oneOf([{ kind: 'fail' }, { kind: 'retry', delayMs: 2_000, attempt: 2 }] as const);
      const [held, value] = [lease(), utf8('item')];
      const settlement = { ...held, ...outcome, ...details, error: { code: 'REJECTED', text: '' } };
      const stored = [await worker.checkpoint(held, '1'), await worker.emit(held, 0, [value])];
      const expected = [
        machine.checkpoint(held.token, '1'),
        machine.emit(held.token, 0, [{ value, bytes: 4 }]).admission,
      ];
      await worker.settle([settlement]);
      machine.settle(settlement, now());
      return [stored, expected];
    },
    publishWithAttempts() {
      const usual = oneOf(RETRY_HEADERS);
      const messages = Array.from({ length: 6 }, () =>
        context.message({ id: 1, key: 0, set: 0, kind: 0, priority: 0, due: 0 }),
      );
      for (const { headers } of messages)
        headers.set(JOB_HEADER.retry, utf8(chance(0.8) ? usual : oneOf(RETRY_HEADERS)));
      return send(messages);
    },
    correct() {
      const [id, message] = [idIn('failed'), context.message()];
      message.headers.set(JOB_HEADER.id, utf8(id)).set(JOB_HEADER.corrects, utf8(String(offsetNear(id))));
      return send([message]);
    },
    async changeFinished() {
      const [id, change] = [idIn('failed', 'completed', 'cancelled'), oneOf(['retry', 'remove'] as const)];
      const ifFailedAt = oneOf([undefined, offsetNear(id)]);
      return [await admin.change(id, change, { ifFailedAt }), machine.change(id, change, now(), ifFailedAt)];
    },
    async endBackoff() {
      const id = idIn('retrying');
      return [await queue.change(id, 'runNow'), machine.change(id, 'runNow', now())];
    },
    async query() {
      const states = JOB_STATES.filter(() => chance(0.6));
      const query = { ...scope(), order: oneOf(['id', 'newest'] as const), limit: 50, states, withStacks: true };
      const summary = (job: Parameters<typeof info>[0]) => ({ ...info(job), result: undefined, stack: job.stack });
      return [
        [await admin.counts(query), (await queue.list(query)).jobs.map(summary)],
        [machine.counts(query), machine.list(query).jobs.map(summary)],
      ];
    },
    async cleanScope() {
      const cleaning = { ...scope(), state: oneOf(['completed', 'failed', 'cancelled'] as const), olderThanMs: 0 };
      return [await queue.clean(cleaning), machine.clean(cleaning, now())];
    },
    async keepPayloads() {
      const changed = { ...retention, keepsPayloads: chance(0.8) };
      await (await queue.join({ retention: changed, onRevoked: () => {} })).close();
      return [undefined, machine.setRetention(changed)];
    },
  };
}
