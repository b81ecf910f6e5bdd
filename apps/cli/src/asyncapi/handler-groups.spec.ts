import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from '@jest/globals';
import { Module, type Type } from '@nestjs/common';
import { type BusOptions, every, json, queue, topic } from '@trunkline/bus';
import { memory } from '@trunkline/engine-memory';
import { OnJobFailed, Schedule, Subscribe, TrunklineModule, Work } from '@trunkline/nest';
import { startCommand } from '../in-process.js';

const dir = mkdtempSync(join(tmpdir(), 'trunkline-groups-'));
const baseline = join(dir, 'messages.json');
afterAll(() => rmSync(dir, { recursive: true, force: true }));

const Orders = topic('orders', json());
const Mail = queue('mail', json());
const Media = queue('media', json());
const [Resize, Crop] = [Media.jobKind('resize', json()), Media.jobKind('crop', json())];

class Core {
  @Work(Resize) resize(): void {}
  @OnJobFailed(Media) alert(): void {}
  @Schedule('report', every(60_000)) report(): void {}
}
class Receipts {
  @Subscribe(Orders) send(): void {}
}
class GroupedReceipts {
  @Subscribe(Orders, { group: 'receipts' }) send(): void {}
}
class Workers {
  @Work(Mail) mail(): void {}
  @Work(Crop) crop(): void {}
}
const ALL = [Core, Receipts, Workers];

let files = 0;

/** The arguments for a module that exports the contracts and an application. */
function app(providers: Type[], options: Partial<BusOptions> = {}): string[] {
  @Module({ imports: [TrunklineModule.forRoot({ service: 'shop', engine: memory(), ...options })], providers })
  class AppModule {}
  const key = `groupsSpec${files++}`;
  const path = join(dir, `${key}.mjs`);
  Reflect.set(globalThis, key, { AppModule, Orders, Mail, Media });
  writeFileSync(path, `export const { AppModule, Orders, Mail, Media } = globalThis.${key};`);
  return [path, '--app', path];
}

const asyncapi = (...args: string[]) => startCommand(['asyncapi', ...args]).result;

async function warningsOf(after: string[], before = app(ALL)): Promise<string[]> {
  expect(await asyncapi(...before, '--out', baseline)).toMatchObject({ code: 0 });
  const { code, stdout, stderr } = await asyncapi(...after, '--diff', baseline, '--output', 'json');
  const { breaking, warnings = [] } = JSON.parse(stdout) as { breaking: string[]; warnings?: string[] };
  expect({ code, breaking }).toEqual({ code: 0, breaking: [] });
  for (const warning of warnings) expect(stderr).toContain(`warning: ${warning}`);
  return warnings;
}

it('warns of each group of a renamed service, unless groupService keeps them', async () => {
  expect(await warningsOf(app(ALL, { service: 'store' }))).toEqual([
    expect.stringContaining('media.failures.shop was replaced by media.failures.store'),
    expect.stringMatching(/orders.shop was replaced by orders.store.*groupService/),
    expect.stringContaining('shop.report.schedule.workers was replaced by store.report.schedule.workers'),
  ]);
  expect(await warningsOf(app(ALL, { service: 'store', groupService: 'shop' }))).toEqual([]);
});

it('warns of a renamed group, but not of an added or removed subscriber', async () => {
  expect(await warningsOf(app([Core, GroupedReceipts, Workers]))).toEqual([
    expect.stringContaining('orders.shop was replaced by orders.shop.receipts'),
  ]);
  expect(await warningsOf(app([...ALL, GroupedReceipts]))).toEqual([]);
  expect(await warningsOf(app([Core, Workers]))).toEqual([]);
});

it('warns of a kind of event that changes its group, but not of an added or removed kind', async () => {
  const Users = topic('users', json());
  const [Created, Deleted] = [Users.eventKind('created', json()), Users.eventKind('deleted', json())];
  class Welcome {
    @Subscribe(Created) send(): void {}
  }
  class Farewell {
    @Subscribe(Deleted) send(): void {}
  }
  class GroupedFarewell {
    @Subscribe(Deleted, { group: 'mail' }) send(): void {}
  }
  const both = [Welcome, Farewell];
  expect(await warningsOf(app([Welcome, GroupedFarewell]), app(both))).toEqual([
    expect.stringContaining('the kind "deleted" was moved from the group users.shop to users.shop.mail'),
  ]);
  expect(await warningsOf(app(both, { service: 'store' }), app(both))).toEqual([
    expect.stringContaining('users.shop was replaced by users.store, so'),
  ]);
  expect(await warningsOf(app([Farewell]), app([Welcome]))).toEqual([]);
});

it('warns of the removed worker of a queue or kind', async () => {
  expect(await warningsOf(app([Core, Receipts]))).toEqual([
    expect.stringContaining('mail: its worker was removed'),
    expect.stringContaining('media: the worker of the kind "crop" was removed'),
  ]);
});

it('says so if only one side has handlers', async () => {
  const [withApp, withoutApp] = [app(ALL), app(ALL).slice(0, 1)];
  expect(await warningsOf(withApp, withoutApp)).toEqual([expect.stringContaining('not compared')]);
  expect(await warningsOf(withoutApp, withApp)).toEqual([expect.stringContaining('not compared')]);
  expect(await warningsOf(withoutApp, withoutApp)).toEqual([]);
});

it('rejects a damaged list of groups', async () => {
  writeFileSync(baseline, '{"channels":{},"operations":{},"x-trunkline-groups":[null]}');
  const result = await asyncapi(...app(ALL), '--diff', baseline);
  expect(result).toMatchObject({ code: 2, stderr: expect.stringContaining('is not a document') });
});
