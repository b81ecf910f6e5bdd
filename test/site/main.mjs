// Opens the site that `npm run docs` built in Chromium. Screenshots go to .checks/site.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { after, afterEach, beforeEach, test } from 'node:test';
import { FILES, pageOf } from '../../scripts/site/links.mjs';
import { serveSite } from '../../scripts/site/server.mjs';
import { launchBrowser } from '../console/setup.mjs';

const site = await serveSite(0);
const browser = await launchBrowser();
let page, errors;

const open = (path) => page.goto(site.url + pageOf(path).replace(/\.md$/, '.html'), { waitUntil: 'networkidle' });
const screenshot = (name, target = page) => target.screenshot({ path: `.checks/site/${name}.png` });

beforeEach(async () => {
  page = await browser.newPage({ viewport: { width: 1440, height: 900 }, reducedMotion: 'reduce' });
  errors = [];
  page.on('pageerror', (error) => errors.push(error.message));
  page.on('console', (message) => message.type() === 'error' && errors.push(message.text()));
  await page.route(
    (url) => !url.href.startsWith(site.url),
    (route) => (errors.push(`requested ${route.request().url()}`), route.abort()),
  );
});
afterEach(async () => {
  await page.close();
  assert.deepEqual(errors, []);
});
after(async () => {
  await browser.close();
  await site.close();
});

void test('the sidebar leads to every page of the manual', async () => {
  await open('README.md');
  await screenshot('home');
  const links = await page.locator('.VPSidebar a').evaluateAll((all) => all.map(({ pathname }) => pathname));
  const manual = [...FILES].filter((file) => /^docs\/.*\.md$/.test(file));
  const missing = manual.filter((file) => !links.includes(`/${file.replace(/(index)?\.md$/, '.html')}`));
  assert.deepEqual(missing, []);
  await page.locator('.VPSidebar').getByRole('link', { name: 'Getting started' }).click();
  await page.getByRole('heading', { level: 1, name: 'Getting started' }).waitFor();
});

void test('the first screen shows a handler and both commands, and use precedes migrating', async () => {
  await open('README.md');
  for (const text of ['@Work(', 'npm ci && npm start', 'npm ci && npm test']) {
    const { y, height } = await page.locator('main pre', { hasText: text }).first().boundingBox();
    assert.ok(y + height <= page.viewportSize().height, `${text} is below the first screen`);
  }
  const sections = await page.locator('.VPSidebar h2', { hasText: /Events|Migrating/ }).allTextContents();
  assert.deepEqual(sections, ['Events', 'Migrating']);
});

void test('every diagram is drawn', async () => {
  const countIn = (file) => readFileSync(file, 'utf8').split('```mermaid').length - 1;
  const files = [...FILES].filter((file) => /^docs\/.*\.md$/.test(file) && countIn(file) > 0);
  assert.notEqual(files.length, 0);
  for (const file of files) {
    await open(file);
    for (let index = 0; index < countIn(file); index += 1)
      await screenshot(`${file.replaceAll('/', '-')}-${index}`, page.locator('.diagram > svg').nth(index));
  }
});

void test('the search finds a word in the text of a page', async () => {
  await open('README.md');
  await page.getByRole('button', { name: 'Search' }).click();
  await page.locator('#localsearch-input').fill('drainMs');
  const result = page.locator('.VPLocalSearchBox .result').first();
  await result.locator('mark').first().waitFor();
  await screenshot('search');
  await result.click();
  await page.locator('.VPLocalSearchBox').waitFor({ state: 'detached' });
  await page.locator('main').getByText('drainMs').first().waitFor();
});

for (const [query, guide] of [
  ['retry', /^\/docs\/failures\.html#(failures-and-)?retries$/],
  ['retries', /^\/docs\/failures\.html#(failures-and-)?retries$/],
  ['delay job', /^\/docs\/queues\.html#delays-and-expiry$/],
  ['priority', /^\/docs\/queues\.html#priorities$/],
]) {
  void test(`the search for "${query}" leads with its guide`, async () => {
    await open('README.md');
    await page.getByRole('button', { name: 'Search' }).click();
    await page.locator('#localsearch-input').fill(query);
    const results = page.locator('.VPLocalSearchBox .result');
    await results.nth(2).waitFor();
    const paths = await results.evaluateAll((all) => all.map(({ pathname, hash }) => pathname + hash));
    assert.match(paths[0], guide);
    for (const path of paths.slice(0, 3)) assert.match(path, /^\/docs\/(?!internals|reference)/);
  });
}

void test('a link to a source file shows the file', async () => {
  await open('test/README.md');
  await page.locator('main a[href*="parts.mjs"]').first().click();
  await page.getByRole('heading', { name: 'scripts/checks/parts.mjs' }).waitFor();
  await screenshot('source');
  const shown = await page.locator('main pre code').textContent();
  assert.equal(shown, readFileSync('scripts/checks/parts.mjs', 'utf8').trimEnd());
});

void test('braces in a page stay text', async () => {
  await open('apps/email/README.md');
  assert.match(await page.locator('main').textContent(), /\{\{column\}\}/);
});

void test('the tables of a reference page fit a desktop', async () => {
  await open('docs/reference/options.md');
  await screenshot('reference');
  const widths = await page.locator('main table').evaluateAll((all) => all.map((t) => t.scrollWidth - t.clientWidth));
  assert.deepEqual(widths.filter(Boolean), []);
});

void test('the API page of trunkline begins with the everyday names and their summaries', async () => {
  await open('README.md');
  await page.getByRole('link', { name: 'API', exact: true }).click();
  await page.locator('.tsd-member-summary-name').getByRole('link', { name: 'trunkline', exact: true }).click();
  await page.getByRole('heading', { level: 1, name: 'Module trunkline' }).waitFor();
  await screenshot('api-module');
  const first = page.locator('.tsd-member-group').first();
  assert.equal(await first.locator('h2').textContent(), 'Everyday names');
  assert.equal(await first.locator('.tsd-member-summary-name').count(), 20);
  assert.match(await first.locator('dt:has-text("queue") + dd').textContent(), /Defines a queue/);
});

void test('the API reference lists every entry point, and its search finds a method', async () => {
  await open('README.md');
  await page.getByRole('link', { name: 'API', exact: true }).click();
  await page.getByRole('heading', { level: 1, name: 'Trunkline API' }).waitFor();
  await screenshot('api');
  const subpaths = Object.keys(JSON.parse(readFileSync('package.json', 'utf8')).exports);
  const expected = subpaths.filter((path) => !path.endsWith('.json')).map((path) => `trunkline${path.slice(1)}`);
  const listed = await page.locator('.tsd-member-summary-name > a:first-of-type').allTextContents();
  assert.deepEqual(new Set(listed), new Set(expected));

  await page.waitForLoadState('networkidle');
  await page.getByRole('button', { name: 'Search' }).click();
  await page.locator('#tsd-search-input').pressSequentially('enqueue');
  await page.locator('#tsd-search-results a[href$="trunkline.Bus.html#enqueue"]').click();
  await page.locator('.tsd-member:has(#enqueue) .tsd-comment').first().waitFor();
  await screenshot('api-method');
});
