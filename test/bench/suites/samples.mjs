// The peak memory of each sample, with a separate broker and with its embedded one, against new processes that get a
// tenth of the input.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { request } from 'node:http';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { DuckDBInstance } from '@duckdb/node-api';
import { SMTPServer } from 'smtp-server';
import { scaled } from '../lib/measure.mjs';
import { measureSample } from '../lib/sample-service.mjs';
import { tempDirectory } from '../lib/servers.mjs';

const LEVEL = { atMost: 1.5 };

const json = async (url, options) => (await fetch(url, options)).json();

/** `fetch` waits for at most five minutes, which a busy machine can exceed. */
async function upload(url, form) {
  const encoded = new Response(form);
  const sent = request(url, { method: 'POST', headers: Object.fromEntries(encoded.headers) });
  const [response] = await once(sent.end(await encoded.bytes()), 'response');
  return JSON.parse(await text(response));
}

async function sendNewsletter(readers, isEmbedded) {
  let received = 0;
  const smtp = new SMTPServer({
    disabledCommands: ['STARTTLS', 'AUTH'],
    disableReverseLookup: true,
    onData(stream, _session, done) {
      received += 1;
      stream.resume().once('end', done);
    },
  });
  smtp.on('error', () => {}); // A client disconnected.
  await once(smtp.listen(0, '127.0.0.1'), 'listening');
  const settings = { SMTP_URL: `smtp://127.0.0.1:${smtp.server.address().port}`, EMAIL_CONCURRENCY: 100 };
  return await measureSample('email', isEmbedded, tempDirectory('email'), settings, async (url) => {
    const rows = Array.from({ length: readers }, (_, index) => `reader-${index}@d${index % 50}.example;Zoë ${index}`);
    const body = new FormData();
    body.set('subject', 'News');
    body.set('text', 'Dear {{name}},\n\nThe bells have arrived.');
    body.set('list', new Blob([`Email;Name\r\n${rows.join('\r\n')}`]));
    const { id, accepted, message } = await upload(`${url}/newsletters/csv`, body);
    assert.equal(accepted, readers, message);
    while ((await json(`${url}/newsletters/${id}`)).isFinished === false) await sleep(500);
    assert.equal(received, readers);
  }).finally(() => smtp.close());
}

/** The CSV file has the rows of the sample's own table. */
async function exportOrders(rows, isEmbedded) {
  const { ordersTable } = await import('../../../apps/query/dist/data/orders-table.js');
  const dir = tempDirectory('query');
  const instance = await DuckDBInstance.create();
  const connection = await instance.connect();
  await connection.run(`COPY (FROM '${await ordersTable(join(dir, 'data'), rows)}') TO '${dir}/orders.csv'`);
  connection.closeSync();
  instance.closeSync();
  return await measureSample('query', isEmbedded, dir, { QUERY_FILES: dir }, async (url) => {
    const body = JSON.stringify({ sql: 'SELECT * FROM orders' });
    const { id } = await json(`${url}/queries`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body,
    });
    while (['QUEUED', 'RUNNING'].includes((await json(`${url}/queries/${id}`)).step)) await sleep(500);
    const response = await fetch(`${url}/queries/${id}/rows?format=csv`);
    if (!response.ok) assert.fail(await response.text());
    await sleep(5_000); // A service without backpressure would buffer the result meanwhile.
    let lines = 0;
    for await (const bytes of response.body) lines += Buffer.from(bytes).toString().split('\n').length - 1;
    assert.equal(lines, rows + 1);
  });
}

async function compare(report, tenth, what, run) {
  for (const isEmbedded of [true, false]) {
    const [small, large] = [await run(tenth, isEmbedded), await run(10 * tenth, isEmbedded)];
    for (const [role, ours] of Object.entries(large)) {
      const name = `${(10 * tenth).toLocaleString('en')} ${what}: peak memory of the ${role}`;
      report.add({ name, unit: 'MB', ours, yardstickName: 'a tenth', yardstick: small[role], goal: LEVEL });
    }
  }
}

export const emailSampleSuite = (report, _runs, options) =>
  compare(report, scaled(10_000, options), 'readers', sendNewsletter);
export const querySampleSuite = (report, _runs, options) =>
  compare(report, scaled(200_000, options), 'rows', exportOrders);
