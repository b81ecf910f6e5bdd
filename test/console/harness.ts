import { join } from 'node:path';
import { afterEach, expect } from '@jest/globals';
import type { Browser, BrowserContext, Locator, Page } from 'playwright-core';
import { accessibilityViolations } from './accessibility.js';

interface Demo {
  readonly loginUrl: string;
  readonly brokers: string;
  readonly emailUrl: string;
  readonly queryUrl: string;
  readonly inboxUrl: string;
  /** The demo's output so far, including the console's log. */
  readonly lines: readonly string[];
}

const fixture = Reflect.get(globalThis, 'consoleFixture') as { browser: Browser; demo: Demo };

/** The running demo. It has light traffic of its own, so a spec must find its messages by unique names. */
export const { demo } = fixture;

/** Text that adds an element to the page if it is ever parsed as HTML. Every test checks that it has not been. */
export const MARKUP = `"'><img data-injected src=x onerror=alert(1)><b data-injected>bold</b>`;

export const PHONE = { width: 390, height: 844 };

const TIMEOUT_MS = 40_000;
const contexts: BrowserContext[] = [];
const problems: string[] = [];

afterEach(async () => {
  for (const context of contexts.splice(0)) {
    for (const page of context.pages()) {
      if ((await page.locator('[data-injected]').count()) > 0) problems.push(`markup was parsed on ${page.url()}`);
      problems.push(...(await accessibilityViolations(page)));
    }
    await context.close();
  }
  expect(problems.splice(0)).toEqual([]);
});

/**
 * A new page without cookies, which is closed after the test. The test fails on a page error, a CSP violation, an
 * `alert()` or a request to a host outside `origins`, and if axe-core finds a violation in the page's final state.
 */
export async function newPage(...origins: string[]): Promise<Page> {
  const context = await fixture.browser.newContext({ viewport: { width: 1360, height: 860 }, reducedMotion: 'reduce' });
  contexts.push(context);
  context.setDefaultTimeout(TIMEOUT_MS);
  context.on('weberror', (failure) => problems.push(`page error: ${failure.error().stack}`));
  context.on('console', (message) => {
    // The browser logs every failed request, and some tests expect those.
    const isProblem = message.type() === 'error' && !message.text().startsWith('Failed to load resource');
    if (isProblem) problems.push(`console error: ${message.text()}`);
  });
  context.on('dialog', (dialog) => {
    problems.push(`dialog: ${dialog.message()}`);
    void dialog.dismiss();
  });
  context.on('request', (request) => {
    const isOwn = origins.some((origin) => request.url().startsWith(`${origin}/`));
    if (!isOwn) problems.push(`request to another host: ${request.url()}`);
  });
  return await context.newPage();
}

/** Logs in and opens a path of the demo's console, or of the console that printed `loginUrl`. */
export async function openConsole(path = '/', loginUrl = demo.loginUrl): Promise<Page> {
  const { origin, pathname, search } = new URL(loginUrl);
  const page = await newPage(origin);
  const response = await page.goto(
    `${origin}${pathname.replace(/\/$/, '')}${path}${search.replace('?', path.includes('?') ? '&' : '?')}`,
  );
  expect(response?.status()).toBe(200);
  return page;
}

/** Sends a GET request, or a POST request with a JSON body, and expects a successful JSON response. */
export async function fetchJson<T>(url: string, body?: object, headers: Record<string, string> = {}): Promise<T> {
  const response = await fetch(url, {
    headers: { ...headers, ...(body && { 'content-type': 'application/json' }) },
    ...(body && { method: 'POST', body: JSON.stringify(body) }),
  });
  if (!response.ok) throw new Error(`${url} responded with ${response.status}: ${await response.text()}`);
  return (await response.json()) as T;
}

/** Calls a path under `/api` of the demo's console. */
export function api<T>(path: string, body?: object): Promise<T> {
  const { origin, searchParams } = new URL(demo.loginUrl);
  return fetchJson<T>(`${origin}/api${path}`, body, { authorization: `Bearer ${searchParams.get('token')}` });
}

/** Places an order at the email service. See apps/demo/README.md for the addresses that fail. */
export async function placeOrder(id: string, email = `${id}@example.com`, name = 'Test'): Promise<void> {
  await fetchJson(`${demo.emailUrl}/orders`, { id, email, name, items: [{ product: 'anvil', quantity: 1, price: 5 }] });
}

/** Checks the page's accessibility, and saves it in both themes if `CONSOLE_SCREENSHOTS` names a directory. */
export async function screenshot(page: Page, name: string): Promise<void> {
  problems.push(...(await accessibilityViolations(page)));
  const directory = process.env['CONSOLE_SCREENSHOTS'];
  if (directory === undefined) return;
  for (const colorScheme of ['dark', 'light'] as const) {
    await page.emulateMedia({ colorScheme });
    await page.waitForTimeout(300);
    await page.screenshot({ path: join(directory, `${name}-${colorScheme}.png`), fullPage: true });
  }
}

export const button = (scope: Page | Locator, name: string) => scope.getByRole('button', { name, exact: true });
export const stat = (page: Page, name: string) => page.getByRole('group', { name, exact: true });
