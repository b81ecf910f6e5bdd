import { execFile, spawn } from 'node:child_process';
import { createHash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { type TestProcess, freePort, startProcess, startRedis, until } from '@trunkline/test-support';

const DEMO = 'apps/demo/dist/main.js';
const CLI = 'apps/cli/bin/trunkline.js';

interface Mail {
  readonly to: string;
  readonly subject: string;
  readonly attachments: readonly { readonly name: string; readonly bytes: number; readonly sha256: string }[];
}

/** Creates the environment for a demo with its own ports and data directory. */
async function demoEnvironment(dataDir: string): Promise<Record<string, string>> {
  const [broker, email, query, inbox] = await Promise.all([freePort(), freePort(), freePort(), freePort()]);
  return {
    TRUNKLINE_PORT: String(broker),
    EMAIL_PORT: String(email),
    QUERY_PORT: String(query),
    INBOX_PORT: String(inbox),
    TRUNKLINE_DATA_DIR: dataDir,
    QUERY_ROWS: '100000',
  };
}

describe('npm start', () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'trunkline-start-'));
  let environment: Record<string, string>;
  let demo: TestProcess;
  const url = (service: string, path: string): string => `http://127.0.0.1:${environment[`${service}_PORT`]}${path}`;
  const mails = async (): Promise<Mail[]> => (await fetch(url('INBOX', '/mails'))).json() as Promise<Mail[]>;
  const post = (path: string, body: unknown): Promise<Response> =>
    fetch(url('EMAIL', path), {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(body),
    });
  const order = (body: unknown): Promise<Response> => post('/orders', body);
  const items = [{ product: 'anvil', quantity: 2, price: 3.5 }];

  beforeAll(async () => {
    environment = await demoEnvironment(dataDir);
    demo = await startProcess(DEMO, [], environment);
  });
  afterAll(async () => {
    await demo.stop();
    rmSync(dataDir, { recursive: true, force: true });
  });

  it('runs an order, its e-mail and two queries before it prints ready', () => {
    const output = demo.lines.join('\n');
    expect(output).toMatch(/order tour-\w+ -> event orders.placed -> job email.send -> SMTP/);
    expect(output).toMatch(/query over 100,000 rows -> call query.run: 7 countries/);
    expect(output).toMatch(/large result -> streamed call query.rows: [\d,]+ rows/);
    expect(output).toContain('job query.jobs -> event query.finished -> job email.send -> SMTP');
    expect(output).toContain('curl');
    expect(output).toContain('npm start -- --cluster');
    expect(output).not.toMatch(/^warning/m);
  });

  it('sends a confirmation before most of a newsletter, and then reports on the newsletter', async () => {
    const recipients = Array.from({ length: 600 }, (_, index) => `reader-${index}@example.com`);
    const newsletter = { id: 'e2e', subject: 'Bells', text: 'Ding.', recipients, reportTo: 'editor@example.com' };
    expect((await post('/newsletters', newsletter)).status).toBe(202);
    await until('the newsletter has started', async () => (await mails()).some(({ subject }) => subject === 'Bells'));
    const sent = async (): Promise<number> => (await mails()).filter(({ subject }) => subject === 'Bells').length;
    await order({ id: 'e2e-urgent', email: 'urgent@example.com', name: 'Urgent', items });
    const sentBefore = await sent();
    await until('the confirmation', async () => (await mails()).some(({ to }) => to === 'urgent@example.com'), 30_000);
    expect((await sent()) - sentBefore).toBeLessThan(200);
    await until('the report', async () => (await mails()).some(({ to }) => to === 'editor@example.com'), 60_000);
    const status = await (await fetch(url('EMAIL', '/newsletters/e2e'))).json();
    expect(status).toEqual({ isFinished: true, waiting: 0, sent: 600, failed: 0, suppressed: 0 });
  });

  it('turns an order into an e-mail', async () => {
    const response = await order({ id: 'e2e-1', email: 'bob@example.com', name: 'Bob', items });
    expect([response.status, await response.json()]).toEqual([202, { id: 'e2e-1' }]);
    const mail = await until('the e-mail', async () =>
      (await mails()).find(({ subject }) => subject.includes('e2e-1')),
    );
    expect(mail.to).toBe('bob@example.com');
  });

  it('lists the invalid fields of an order', async () => {
    const response = await order({ email: 'nobody', name: '', items: [{ product: 'x', quantity: 0, price: 1 }] });
    expect(response.status).toBe(400);
    const text = await response.text();
    expect(text).toContain('email must be an email');
    expect(text).toContain('items.0.quantity must not be less than 1');
  });

  it.each(['EMAIL/orders', 'QUERY/queries'])('explains the missing JSON content type: %s', async (to) => {
    const [service = '', path = ''] = to.split('/');
    const response = await fetch(url(service, `/${path}`), {
      method: 'POST',
      body: new URLSearchParams({ '{}': '' }),
    });
    expect([response.status, await response.text()]).toEqual([415, expect.stringContaining('application/json')]);
  });

  it('sends one e-mail for an order that was placed twice', async () => {
    const twice = { id: 'e2e-twice', email: 'carol@example.com', name: 'Carol', items };
    await order(twice);
    await order(twice);
    await order({ ...twice, id: 'e2e-after' });
    await until('the later e-mail', async () => (await mails()).some(({ subject }) => subject.includes('e2e-after')));
    expect((await mails()).filter(({ subject }) => subject.includes('e2e-twice'))).toHaveLength(1);
  });

  it('retries when the mail server is busy', async () => {
    await order({ id: 'e2e-busy', email: 'busy@example.com', name: 'Busy', items });
    await until('the e-mail', async () => (await mails()).some(({ subject }) => subject.includes('e2e-busy')), 30_000);
  });

  it('delivers a 5 MB attachment intact: immediately, after retries, and after a redrive', async () => {
    const file = randomBytes(5_000_000);
    const attachments = [{ filename: 'plan.pdf', content: file.toString('base64') }];
    const all = ['plain', 'busy-plan', 'blocked-plan'].map((name) => `${name}@example.com`);
    for (const to of all) {
      expect((await post('/emails', { to, subject: 'A plan', text: 'Here it is.', attachments })).status).toBe(202);
    }
    const plans = async (): Promise<Mail[]> => (await mails()).filter(({ subject }) => subject === 'A plan');
    await until('one e-mail is dead-lettered and two have arrived', async () => {
      const dead = (await (await fetch(url('EMAIL', '/dead-letters'))).json()) as { count: number };
      return dead.count === 1 && (await plans()).length === 2;
    });
    expect(await (await post('/dead-letters/redrive', {})).json()).toEqual({ redriven: 1, quarantined: 0 });
    const sent = await until(
      'the third e-mail has arrived',
      async () => (await plans()).length === 3 && (await plans()),
    );
    expect(sent.map(({ to }) => to).toSorted()).toEqual(all.toSorted());
    const intact = {
      name: 'plan.pdf',
      bytes: file.byteLength,
      sha256: createHash('sha256').update(file).digest('hex'),
    };
    expect(sent.map((mail) => mail.attachments)).toEqual(all.map(() => [intact]));
    const store = join(dataDir, 'email/attachments');
    await until('the store holds only removal markers', () =>
      readdirSync(store).every((name) => statSync(join(store, name)).size < 10),
    );
  });

  it('runs a query, and rejects one that writes', async () => {
    const query = (sql: string): Promise<Response> => fetch(url('QUERY', `/query?sql=${encodeURIComponent(sql)}`));
    const result = await query('SELECT count(*) AS n FROM orders');
    expect(await result.json()).toMatchObject({ columns: [{ name: 'n', type: 'BIGINT' }], rows: [['100000']] });
    const rejected = await query('DROP VIEW orders');
    expect([rejected.status, await rejected.json()]).toEqual([
      400,
      expect.objectContaining({ code: 'QUERY_REFUSED', message: expect.stringContaining('only SELECT') }),
    ]);
  });

  it('streams a large result completely', async () => {
    const sql = encodeURIComponent('SELECT * FROM orders ORDER BY order_id');
    const response = await fetch(url('QUERY', `/query?sql=${sql}&stream=true`));
    const lines = (await response.text()).trimEnd().split('\n');
    expect(lines).toHaveLength(100_001);
    expect(JSON.parse(lines.at(-1)!)).toEqual(expect.arrayContaining(['99999']));
  });

  it('streams a result larger than one message, and reports an oversized row in the last line', async () => {
    const stream = async (sql: string): Promise<string> => {
      const { body } = await fetch(url('QUERY', `/query?sql=${encodeURIComponent(sql)}&stream=true`));
      let text = '';
      try {
        for await (const bytes of body!) text += Buffer.from(bytes).toString();
      } catch {
        text += 'cut off';
      }
      return text;
    };
    const large = await stream("SELECT repeat('x', 2000) FROM orders LIMIT 2000");
    expect(large.trimEnd().split('\n')).toHaveLength(2_001);
    const tooLarge = await stream("SELECT repeat('x', 2000000)");
    expect(tooLarge).toMatch(/"error":"QUERY_TOO_LARGE: a row has 2000004 bytes, and the limit is 1000000"}\ncut off$/);
    const unstreamed = await fetch(
      url('QUERY', `/query?sql=${encodeURIComponent("SELECT repeat('x', 2000) FROM orders")}`),
    );
    expect([unstreamed.status, await unstreamed.text()]).toEqual([400, expect.stringContaining('use stream=true')]);
  });

  it.each(['EMAIL', 'QUERY'])('has an OpenAPI page at the %s service', async (service) => {
    expect((await fetch(url(service, '/docs'))).status).toBe(200);
    const document = (await (await fetch(url(service, '/docs-json'))).json()) as { paths: Record<string, unknown> };
    expect(Object.keys(document.paths)).toContain(service === 'EMAIL' ? '/orders' : '/query');
  });

  it.each(['EMAIL', 'QUERY', 'INBOX'])(
    'links the page of %s to the others, and to the console without its token',
    async (service) => {
      const login = new URL(/^console +(\S+)$/m.exec(demo.lines.join('\n'))![1]!);
      const page = await (await fetch(url(service, '/'))).text();
      const [header = ''] = /<header.*<\/header>/s.exec(page) ?? [];
      const links = [...header.matchAll(/href="(.+?)"/g)].map(([, link]) => link);
      expect(links).toEqual([url('EMAIL', '/'), url('INBOX', '/'), url('QUERY', '/'), `${login.origin}/`]);
      expect(header).toContain(`href="${url(service, '/')}" aria-current="page"`);
      expect(page).not.toContain(login.searchParams.get('token'));
    },
  );

  // Opening the console adds dead letters, so this follows the test that counts them.
  it('shows the flow of a query job across both services in the console', async () => {
    const login = new URL(/^console +(\S+)$/m.exec(demo.lines.join('\n'))![1]!);
    const headers = { authorization: `Bearer ${login.searchParams.get('token')}` };
    const api = async (path: string): Promise<string> =>
      (await fetch(`${login.origin}/api${path}`, { headers })).text();
    const found = await api('/messages/search?channel=query.jobs');
    const id = /"id":"(.+?)"/.exec(found)![1]!;
    const flow = await api(`/flow?id=${id}`);
    const channels = new Set([...flow.matchAll(/"channel":"(.+?)"/g)].map(([, channel]) => channel));
    expect([...channels]).toEqual(expect.arrayContaining(['query.jobs', 'query.finished', 'email.send', 'email.sent']));
  });

  it('exits within three seconds, frees its ports, and restarts on the same data', async () => {
    const startedMs = performance.now();
    demo.child.kill('SIGINT');
    expect(await demo.ended).toBe(0);
    expect(performance.now() - startedMs).toBeLessThan(3_000);
    for (const port of ['TRUNKLINE', 'EMAIL', 'QUERY', 'INBOX']) {
      const server = createServer().listen(Number(environment[`${port}_PORT`]), '127.0.0.1');
      await once(server, 'listening'); // Throws if the port is still in use.
      server.close();
    }
    demo = await startProcess(DEMO, [], environment);
    expect(demo.lines.join('\n')).toMatch(/order tour-\w+/);
    expect(demo.lines.join('\n')).not.toMatch(/^warning/m);
  });

  it('warns of the steps that a paused queue blocks, and starts the console', async () => {
    const brokers = `127.0.0.1:${environment['TRUNKLINE_PORT']}`;
    await promisify(execFile)(process.execPath, [CLI, 'queues', 'pause', 'email.send', '--brokers', brokers], {
      env: { ...process.env, NODE_OPTIONS: '' },
    });
    await demo.stop();
    demo = await startProcess(DEMO, [], environment);
    expect(demo.lines.filter((line) => line.startsWith('warning'))).toEqual([
      'warning: the order of the tour failed: email.send is paused; resume it in the console',
      'warning: the query job of the tour failed: email.send is paused; resume it in the console',
    ]);
    const output = demo.lines.join('\n');
    expect(output).toContain('call query.run: 7 countries');
    expect((await fetch(new URL(/^console +(\S+)$/m.exec(output)![1]!).origin)).status).toBe(200);
  });

  it('names the ports and the data directory that are in use, and how to choose others', async () => {
    const second = spawn(process.execPath, [DEMO], { env: { ...process.env, ...environment, NODE_OPTIONS: '' } });
    let output = '';
    second.stderr.on('data', (bytes) => (output += String(bytes)));
    const [code] = (await once(second, 'close')) as [number];
    expect(code).toBe(1);
    expect(output).toContain(`port ${environment['TRUNKLINE_PORT']} for the broker is in use: choose another with`);
    expect(output).toContain(`the data directory ${dataDir} is in use by another demo`);
    expect(output).toMatch(
      /^ +TRUNKLINE_DATA_DIR=\S+ TRUNKLINE_PORT=\d+ EMAIL_PORT=\d+ QUERY_PORT=\d+ INBOX_PORT=\d+ npm start$/m,
    );
  });
});

describe('npm start with TRUNKLINE_REDIS_URL', () => {
  it('keeps the queues on that Redis', async () => {
    const [redis, dataDir] = [await startRedis(), mkdtempSync(join(tmpdir(), 'trunkline-start-'))];
    let demo: TestProcess | undefined;
    try {
      demo = await startProcess(DEMO, [], { ...(await demoEnvironment(dataDir)), TRUNKLINE_REDIS_URL: redis.url });
      expect(demo.lines.join('\n')).not.toMatch(/^(warning|the demo ignores)/m);
      expect(redis.cli('keys', '*')).toContain('email.send');
    } finally {
      await demo?.stop();
      await redis.close();
      rmSync(dataDir, { recursive: true, force: true });
    }
  });
});
