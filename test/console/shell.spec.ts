import { expect, it } from '@jest/globals';
import { accessibilityViolations } from './accessibility.js';
import { PHONE, demo, newPage, openConsole, screenshot } from './harness.js';

const { origin, searchParams } = new URL(demo.loginUrl);

it('logs in with the first link that the demo prints, and hides the token from the page', async () => {
  const page = await newPage(origin);
  await page.goto(demo.loginUrl);
  await page.getByText('Connected', { exact: true }).waitFor();
  expect(page.url()).toBe(`${origin}/`);
  expect(await page.evaluate('document.cookie')).toBe('');
  expect(await page.context().cookies()).toMatchObject([{ httpOnly: true, sameSite: 'Strict' }]);
});

it('asks for the token without the link, and then opens the requested page', async () => {
  const page = await newPage(origin);
  await page.goto(`${origin}/no/such/page`);
  await page.getByLabel('Token').fill('wrong');
  await page.keyboard.press('Enter');
  await page.getByText('The token is wrong.').waitFor();
  await screenshot(page, 'login');
  await page.getByLabel('Token').fill(searchParams.get('token')!);
  await page.keyboard.press('Enter');
  await page.getByText('Connected', { exact: true }).waitFor();
  expect(await page.getByRole('heading', { level: 1 }).textContent()).toBe('Page not found');
});

it('navigates by keyboard, and follows the system theme until another one is chosen', async () => {
  const page = await openConsole('/no-such-page');
  await page.getByText('Connected', { exact: true }).waitFor();
  await page.keyboard.press('?');
  await page.getByRole('dialog', { name: 'Keyboard shortcuts' }).waitFor();
  await screenshot(page, 'shortcuts');
  await page.keyboard.press('Escape');
  await page.getByRole('dialog').waitFor({ state: 'detached' });
  await page.keyboard.type('gc');
  await page.waitForURL(`${origin}/calls`);

  await page.emulateMedia({ colorScheme: 'dark' });
  await page.getByRole('button', { name: 'Switch to the light theme' }).waitFor();
  const background = () => page.evaluate('getComputedStyle(document.body).backgroundColor');
  const dark = await background();
  await page.keyboard.press('t');
  await page.reload();
  await page.getByRole('button', { name: 'Switch to the dark theme' }).waitFor();
  expect(await background()).not.toBe(dark);
});

it.each([
  ['/', 'Overview'],
  ['/map', 'Service map'],
  ['/messages', 'Messages'],
  ['/queues', 'Queues'],
  ['/dead-letters', 'Dead letters'],
  ['/calls', 'Calls'],
  ['/cluster', 'Cluster'],
])('shows %s accessibly on a phone', async (path, name) => {
  const page = await openConsole(path);
  await page.setViewportSize(PHONE);
  await page.getByRole('heading', { level: 1, name }).waitFor();
  await page.getByRole('status', { name: 'Loading' }).first().waitFor({ state: 'detached' });
  expect(await accessibilityViolations(page)).toEqual([]);
  await page.close();
});
