import axe from 'axe-core';
import type { Page } from 'playwright-core';

/** Runs axe-core's default rules on the page as it is now, and checks the contrast of the dark theme too. */
export async function accessibilityViolations(page: Page): Promise<string[]> {
  // The page's Content Security Policy would block a script tag.
  if (!(await page.evaluate("'axe' in window"))) await page.evaluate(axe.source);
  const dark = await violationsIn(page, 'dark', { runOnly: ['color-contrast', 'link-in-text-block'] });
  return [...dark, ...(await violationsIn(page, 'light'))];
}

async function violationsIn(page: Page, colorScheme: 'dark' | 'light', rules: axe.RunOptions = {}): Promise<string[]> {
  await page.emulateMedia({ colorScheme });
  await page.evaluate('new Promise((painted) => requestAnimationFrame(() => requestAnimationFrame(painted)))');
  const options = JSON.stringify({ ...rules, preload: false, resultTypes: ['violations'] });
  const violations = await page.evaluate<axe.Result[]>(`axe.run(${options}).then(({ violations }) => violations)`);
  return violations.flatMap(({ id, nodes }) =>
    nodes.map(({ html, failureSummary }) =>
      `${id} on ${page.url()} (${colorScheme}): ${html} ${failureSummary}`.replaceAll(/\s+/g, ' '),
    ),
  );
}
