// The rows of docs/changing.md about payloads and responders.
import { expect, it } from '@jest/globals';
import { call, json, queue, schema, topic } from '@trunkline/bus';
import { z } from 'zod';
import type { Version } from '../../deploys/deployment.js';
import { EXACTLY_ONCE, type Item } from '../../deploys/ledger.js';
import { enqueuing, mixing, publishing } from '../../deploys/senders.js';
import { describeDeploys } from '../../deploys/servers.js';

const Plain = z.object({ id: z.number(), key: z.string() });

function carrying(payload: z.ZodType<Item, Item>, fields: object): Version {
  const [Orders, Mail] = [topic('orders', schema(payload)), queue('mail', schema(payload))];
  const send = mixing(publishing(Orders, 'orders'), enqueuing(Mail, 'mail'));
  return {
    register: (bus, ledger) => {
      bus.subscribe(Orders, ledger.handler('orders'));
      bus.work(Mail, ledger.handler('mail'));
    },
    send: (bus, item, ledger) => send(bus, { ...item, ...fields }, ledger),
  };
}

function calling(served: readonly string[], called?: string): Version {
  const callOf = (name: string) => call(name, { request: json<Item>(), reply: json<boolean>() });
  return {
    register: (bus, ledger) => {
      const handle = ledger.handler('calls');
      for (const name of served) bus.respond(callOf(name), (item) => handle(item).then(() => true));
    },
    send: async (bus, item, ledger) => {
      if (called !== undefined) await ledger.send('calls', item, bus.request(callOf(called), item));
    },
  };
}

describeDeploys((current) => {
  it('a required field is added in two deploys, which are rolled back', async () => {
    const system = current();
    const absent = carrying(Plain, {});
    const optional = carrying(Plain.extend({ currency: z.string().optional() }), { currency: 'EUR' });
    const required = carrying(Plain.extend({ currency: z.string() }), { currency: 'EUR' });
    for (const version of [absent, optional, required, optional, absent]) {
      await system.deploy(version);
      expect(await system.audit('orders')).toEqual(EXACTLY_ONCE);
      expect(await system.audit('mail')).toEqual(EXACTLY_ONCE);
    }
    expect(system.warnings).toEqual([]);
  });

  it('a call is added, replaces another, and is removed again, without a failed request', async () => {
    const system = current();
    const both = ['price', 'quote'];
    const steps = [calling(['price'], 'price'), calling(both, 'price'), calling(both, 'quote')];
    for (const version of [...steps, calling(['quote'], 'quote'), ...steps.toReversed()]) await system.deploy(version);
    expect(await system.audit('calls')).toEqual(EXACTLY_ONCE);
    expect(system.warnings).toEqual([]);
  });
});
