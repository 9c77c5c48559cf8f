import { expect, type BrowserContext, type Page } from '@playwright/test';

/** Markup for names, tags and descriptions. The guard fails the test if it ever becomes an element. */
export const markup = '<img src=x onerror=alert(1)><b id=injected>bold</b>';

/** Chromium logs every error response, and the API's refusals are expected. */
const refusal = /^Failed to load resource: the server responded with a status of/;

function reportFromPage(): void {
  document.addEventListener('securitypolicyviolation', ({ violatedDirective, blockedURI, sample }) => {
    console.error(`violation of ${violatedDirective}: ${blockedURI} ${sample}`);
  });
  new MutationObserver(() => {
    if (document.getElementById('injected')) console.error('markup from a user became an element');
  }).observe(document, { childList: true, subtree: true });
}

/** Collects what must not happen in any test: errors, policy violations, dialogs and requests to other origins. */
export async function watch(context: BrowserContext, origins: string[]): Promise<string[]> {
  const problems: string[] = [];
  await context.addInitScript(reportFromPage);
  context.on('weberror', (error) => problems.push(`uncaught: ${error.error().stack ?? ''}`));
  context.on('console', (message) => {
    const expected = refusal.test(message.text()) && !message.location().url.includes('/console/assets/');
    if (message.type() === 'error' && !expected) problems.push(`console: ${message.text()}`);
  });
  context.on('dialog', (dialog) => {
    if (dialog.type() !== 'beforeunload') problems.push(`dialog: ${dialog.message()}`);
    void dialog.accept();
  });
  context.on('request', (request) => {
    const { origin, protocol } = new URL(request.url());
    if (protocol !== 'data:' && !origins.includes(origin)) problems.push(`request to ${request.url()}`);
  });
  return problems;
}

/** Checks that the page has stored nothing but its preferences, the IDs of ended sign-ins, and a temporary credential. */
export async function expectNothingStored(page: Page, secrets: string[]): Promise<void> {
  const { preferences, session, others, url } = await page.evaluate(async () => ({
    preferences: Object.entries(localStorage) as [string, string][],
    session: sessionStorage.getItem('kmsd.session'),
    others: [
      ...Object.keys(sessionStorage).filter((name) => name !== 'kmsd.session'),
      ...(await indexedDB.databases()).map(({ name }) => name),
      ...(await caches.keys()),
    ],
    url: location.href + JSON.stringify(history.state),
  }));
  if (session) {
    const { accessKeyId, expiration } = (JSON.parse(session) as { storable: Record<string, string> }).storable;
    expect(accessKeyId).toMatch(/^ASIA/);
    expect(Date.parse(expiration ?? '')).toBeLessThanOrEqual(Date.now() + 3_600_000);
  }
  expect(others).toEqual([]);
  expect(await page.context().cookies()).toEqual([]);
  for (const [name, value] of preferences)
    expect(`${name}=${value}`).toMatch(/^kmsd\.((theme|region)=[a-z\d-]{1,32}|ended=([\da-f-]{36} ?)+)$/);
  expect(secrets.filter((secret) => url.includes(secret) || session?.includes(secret))).toEqual([]);
}
