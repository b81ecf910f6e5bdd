// Starts the demo and Chromium once for all specs.
import { accessSync, constants, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { chromium } from 'playwright-core';
// The index of `test-support` can be loaded only inside a spec.
import { freePort } from '../../libs/test-support/dist/ports.js';
import { startProcess } from '../../libs/test-support/dist/process-fixture.js';

const BROWSER_NAMES = ['chromium', 'chromium-browser', 'google-chrome'];
/** No GPU, and none of the browser's own network traffic. */
const BROWSER_FLAGS = [
  '--disable-gpu',
  '--disable-quic',
  '--no-first-run',
  '--disable-background-networking',
  '--disable-component-update',
  '--disable-sync',
];

export default async function setup() {
  const dataDir = mkdtempSync(join(tmpdir(), 'trunkline-console-'));
  process.once('exit', () => rmSync(dataDir, { recursive: true, force: true, maxRetries: 3 }));
  const [broker, email, query, inbox] = await Promise.all([freePort(), freePort(), freePort(), freePort()]);
  const [browser, demoProcess] = await Promise.all([
    launchBrowser(),
    startProcess('apps/demo/dist/main.js', [], {
      TRUNKLINE_PORT: String(broker),
      EMAIL_PORT: String(email),
      QUERY_PORT: String(query),
      INBOX_PORT: String(inbox),
      CONSOLE_PORT: '0',
      TRUNKLINE_DATA_DIR: dataDir,
      QUERY_ROWS: '50000',
    }),
  ]);
  const demo = {
    loginUrl: /http:\/\/\S+/.exec(demoProcess.lines.join('\n'))[0],
    brokers: `127.0.0.1:${broker}`,
    emailUrl: `http://127.0.0.1:${email}`,
    queryUrl: `http://127.0.0.1:${query}`,
    inboxUrl: `http://127.0.0.1:${inbox}`,
    lines: demoProcess.lines,
  };
  globalThis.consoleFixture = { browser, demo, demoProcess };
}

export function launchBrowser() {
  return chromium.launch({ executablePath: findBrowser(), args: BROWSER_FLAGS });
}

function findBrowser() {
  const folders = (process.env.PATH ?? '').split(delimiter);
  const found = BROWSER_NAMES.flatMap((name) => folders.map((folder) => join(folder, name))).find(isExecutable);
  if (found === undefined) throw new Error(`the console's tests need one of ${BROWSER_NAMES.join(', ')} on PATH`);
  return found;
}

function isExecutable(file) {
  try {
    accessSync(file, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}
