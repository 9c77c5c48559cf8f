import { existsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { defineConfig } from '@playwright/test';

function chromium(): string {
  const directories = (process.env.PATH ?? '').split(path.delimiter);
  const names = ['chromium-headless-shell', 'chromium', 'chromium-browser']; // The first needs the least CPU time.
  const candidates = names.flatMap((name) => directories.map((dir) => path.join(dir, name)));
  const found = process.env.KMSD_CONSOLE_BROWSER ?? candidates.find((file) => existsSync(file));
  if (!found) throw new Error('chromium is not on the PATH: install it, or set KMSD_CONSOLE_BROWSER');
  return found;
}

// The nodes and Chromium create Unix sockets there, whose paths are limited to about 100 bytes.
if (tmpdir().length > 20) process.env.TMPDIR = '/tmp';

const offline = [
  '--disable-background-networking',
  '--disable-component-update',
  '--disable-gpu',
  '--disable-quic',
  '--disable-sync',
  '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE localhost, EXCLUDE 127.0.0.1',
];

export default defineConfig({
  testDir: 'test',
  globalSetup: './test/harness/setup.ts',
  workers: 1, // Some tests kill a node of the cluster that all of them share.
  forbidOnly: Boolean(process.env.CI),
  reporter: 'list',
  // A passing test never reaches these limits.
  timeout: 600_000,
  expect: { timeout: Number(process.env.KMSD_CONSOLE_WAIT ?? 90) * 1000 },
  use: {
    actionTimeout: Number(process.env.KMSD_CONSOLE_WAIT ?? 90) * 1000,
    launchOptions: { executablePath: chromium(), args: offline },
    contextOptions: { reducedMotion: 'reduce' },
    viewport: { width: 1440, height: 900 },
    locale: 'en-US',
    timezoneId: 'UTC',
    screenshot: 'only-on-failure',
  },
});
