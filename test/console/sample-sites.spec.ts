import { once } from 'node:events';
import { createServer } from 'node:http';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { freePort, until } from '@trunkline/test-support';
import { demo, fetchJson, newPage } from './harness.js';

let html = '';
let otherSite: string;
const server = createServer((_, response) => response.setHeader('content-type', 'text/html').end(html));

beforeAll(async () => {
  const port = await freePort();
  otherSite = `http://localhost:${port}`;
  await once(server.listen(port, '127.0.0.1'), 'listening');
});
afterAll(() => server.close().closeAllConnections());

/** Clicks the link or button "Go" on a page of another site, and resolves with the sample's response. */
async function goFromOtherSite(body: string, target: string) {
  html = body;
  const page = await newPage(otherSite, target);
  await page.goto(otherSite);
  const buffer = Buffer.from('email\nstranger@example.com\n');
  for (const field of await page.locator('[type=file]').all()) {
    await field.setInputFiles({ name: 'list.csv', mimeType: 'text/csv', buffer });
  }
  const responded = page.waitForResponse((response) => response.url().startsWith(target));
  await page.getByText('Go').click();
  const status = (await responded).status();
  await page.close();
  return status;
}

it("refuses another site's form for a newsletter", async () => {
  const form = `<form method="post" enctype="multipart/form-data" action="${demo.emailUrl}/newsletters/csv">
    <input name="id" value="foreign"><input name="subject" value="News"><input name="text" value="Hello">
    <input name="list" type="file"><button>Go</button></form>`;
  expect(await goFromOtherSite(form, demo.emailUrl)).toBe(403);
  expect((await fetch(`${demo.emailUrl}/newsletters/foreign`)).status).toBe(404);
});

it("follows another site's link to a page or a result, but runs no query for it", async () => {
  const { id } = await fetchJson<{ id: string }>(`${demo.queryUrl}/queries`, { sql: 'SELECT 1', caller: 'linked' });
  await until('the query is done', async () => (await fetch(`${demo.queryUrl}/queries/${id}/rows`)).ok);
  const follow = (origin: string, path: string) => goFromOtherSite(`<a href="${origin}${path}">Go</a>`, origin);
  expect({
    emailPage: await follow(demo.emailUrl, '/'),
    docs: await follow(demo.queryUrl, '/docs'),
    rows: await follow(demo.queryUrl, `/queries/${id}/rows`),
    query: await follow(demo.queryUrl, '/query?sql=SELECT+1'),
  }).toEqual({ emailPage: 200, docs: 200, rows: 200, query: 403 });
});

it.each([
  ['queryUrl', '/query?sql=SELECT+1', 403],
  ['queryUrl', '/docs', 403],
  ['queryUrl', '/health/live', 200],
  ['queryUrl', '/metrics', 200],
  ['emailUrl', '/suppressions', 403],
  ['emailUrl', '/health/serving', 200],
  ['inboxUrl', '/mails', 403],
] as const)('under an unknown host name, %s%s responds with %i', async (service, path, status) => {
  // Chromium resolves every name below localhost to loopback.
  const origin = demo[service].replace('127.0.0.1', 'other.localhost');
  const page = await newPage(origin);
  const response = (await page.goto(origin + path))!;
  const seen = { status: response.status(), namesVariable: (await response.text()).includes('_ALLOWED_HOSTS') };
  await page.close();
  expect(seen).toEqual({ status, namesVariable: status === 403 });
});
