import type { Locator, Page } from '@playwright/test';
import { expect, policy, review, signIn, test, type Account } from './harness';
import { laptop } from './harness/review';
import { allow, allowAccount, button, createKey, createRole, enterPolicy, next } from './keys';
import { openTab } from './values';

const phone = { width: 375, height: 667 };
/** Nearly every dialog is longer than this window. */
const sidewaysPhone = { width: 667, height: 320 };
/** A window of 1280 by 1024 pixels at a zoom of 400%. Even the shortest dialogs are longer. */
const zoomedIn = { width: 320, height: 256 };

/** Checks that all of an element is in the window, and that no sticky header or footer covers it. */
async function expectInView(element: Locator): Promise<void> {
  await expect(element).toBeInViewport({ ratio: 0.99 });
  const uncovered = (target: Element) => {
    const { x, width, top, bottom } = target.getBoundingClientRect();
    return [top + 2, bottom - 2].every((y) => target.contains(document.elementFromPoint(x + width / 2, y)));
  };
  await expect.poll(() => element.evaluate(uncovered)).toBe(true);
}

/** Clicks a button as a user does who has scrolled just far enough, past the end of a dialog's content. */
async function clickAtEnd(page: Page, name: string): Promise<void> {
  const dialog = page.getByRole('dialog');
  const scope = (await dialog.count()) > 0 ? dialog : page;
  if (scope === dialog) await dialog.evaluate((element) => element.scrollTo(0, element.scrollHeight));
  else await button(page, name).evaluate((element) => element.scrollIntoView({ block: 'end' }));
  await button(scope, name).click();
}

/** Checks that two attempts in a row both bring the same failure into view. */
async function expectRevealedTwice(page: Page, name: string, failure: Locator): Promise<void> {
  for (let attempt = 0; attempt < 2; attempt++) {
    await clickAtEnd(page, name);
    await expectInView(failure);
  }
}

function alertWith(page: Page, text: string): Locator {
  return page.getByRole('alert').filter({ hasText: text });
}

/** Refuses the calls whose X-Amz-Target, path or body matches, once `released` has resolved. */
async function refuse(page: Page, pattern: RegExp, released?: Promise<void>): Promise<void> {
  await page.route('**', async (route, request) => {
    const call = [request.headers()['x-amz-target'], request.url(), request.postData()].join(' ');
    if (!pattern.test(call)) return route.fallback();
    await released;
    return route.fulfill({ status: 400, json: { __type: 'ValidationException', message: 'It is refused.' } });
  });
}

/** Opens the dialog for a new value of a secret with several fields. */
async function editFields(page: Page, { admin }: Account, count = 9): Promise<Locator> {
  const fields = Object.fromEntries(Array.from({ length: count }, (_, index) => [`FIELD_${index}`, 'old']));
  await admin.client.json('secretsmanager', 'CreateSecret', { Name: 'api', SecretString: JSON.stringify(fields) });
  await signIn(page, admin, '/secrets');
  await page.getByRole('link', { name: 'api', exact: true }).click();
  await button(page, 'Store a new value').click();
  await button(page, 'Load the current value').click();
  const last = page.getByRole('dialog').locator('textarea').nth(8);
  await last.fill('mine');
  return last;
}

for (const [device, viewport] of Object.entries({ laptop, phone })) {
  test(`a colleague's change to a long secret is reported in view on a ${device}`, async ({ page, account }) => {
    await page.setViewportSize(viewport);
    const field = await editFields(page, account);
    await account.admin.client.json('secretsmanager', 'PutSecretValue', { SecretId: 'api', SecretString: '{}' });
    await clickAtEnd(page, 'Store value');
    const failure = alertWith(page, 'Somebody else has changed the value');
    await expectInView(failure);
    await expect(page.locator(':focus').getByRole('alert')).toContainText('The change failed');
    await expectInView(page.getByText('Replace their value with mine'));
    if (viewport === laptop) await review(page, 'secret-conflict');

    // Each key renders the dialog again.
    await field.pressSequentially('more');
    await expect(field).toBeFocused();
    await expect(field).toHaveValue(/more/);
    await expect(failure).not.toBeInViewport();

    await refuse(page, /PutSecretValue|GetSecretValue/);
    await page.getByRole('checkbox', { name: 'Replace their value with mine' }).check();
    await expectRevealedTwice(page, 'Store value', alertWith(page, 'It is refused'));
    await page.setViewportSize(sidewaysPhone);
    await button(page, 'Load the current value').evaluate((element) => element.scrollIntoView({ block: 'end' }));
    await button(page, 'Load the current value').press('Enter');
    await expectInView(alertWith(page, 'Could not load the value'));
  });
}

test('a name that repeats one on another page of fields is reported where it is typed', async ({ page, account }) => {
  await editFields(page, account, 60);
  const name = page.getByRole('dialog').getByRole('textbox', { name: 'Field name' }).nth(8);
  await name.evaluate((element) => element.scrollIntoView({ block: 'center' }));
  await name.fill('FIELD_59');
  await expectInView(page.getByText('Another row has this name.').filter({ visible: true }));
  await expect(page.getByText('A row on page 3 has an error.')).toBeVisible();
  await expect(button(page, 'Store value')).toBeDisabled();
  await name.fill('FIELD_60');
  await page.getByLabel('Remove the field FIELD_8').check();
  await expect(button(page, 'Store value')).toBeEnabled();
});

test('a failure that arrives while the user types waits for a pause', async ({ page, account }) => {
  await page.clock.install();
  await page.setViewportSize(phone);
  const field = await editFields(page, account);
  let release: (() => void) | undefined;
  await refuse(page, /PutSecretValue/, new Promise((resolve) => (release = resolve)));
  await field.click();
  // The focus stays in the field, as it does after Enter.
  await button(page, 'Store value').dispatchEvent('click');
  await page.clock.pauseAt(await page.evaluate(() => Date.now() + 5000));
  release?.();
  const failure = alertWith(page, 'It is refused');
  await expect(failure).toBeAttached();
  for (const key of 'more') {
    await page.keyboard.type(key);
    await page.clock.runFor(600);
    await expect(failure).not.toBeInViewport();
  }
  await page.clock.resume();
  await expectInView(failure);
  await expect(field).toBeFocused();
  await expect(field).toHaveValue(/more/);
});

test('the dialogs about people show their failures in view', async ({ page, account }) => {
  await page.setViewportSize(sidewaysPhone);
  await signIn(page, account.admin, '/users');
  await button(page, 'Block a person').click();
  await refuse(page, /\/v1\/(people\/search|blocked-subjects)/);
  await page.getByLabel('Email address or subject').fill('carol');
  await page.getByLabel('Issuer').fill('https://login.example.com');
  await page.keyboard.press('Enter');
  await expectInView(page.getByText('The audit log: It is refused.'));
  await expectRevealedTwice(page, 'Block', alertWith(page, 'The change failed'));
});

test('the comparison of versions shows its failure in view', async ({ page, account }) => {
  const { client } = account.admin;
  await client.json('secretsmanager', 'CreateSecret', { Name: 'api', SecretString: 'first' });
  await client.json('secretsmanager', 'PutSecretValue', { SecretId: 'api', SecretString: 'second' });
  await signIn(page, account.admin, '/secrets');
  await page.getByRole('link', { name: 'api', exact: true }).click();
  await openTab(page, 'Versions');
  await page.getByRole('button', { name: /^Compare/ }).click();
  await page.setViewportSize(sidewaysPhone);
  await refuse(page, /GetSecretValue/);
  await expectRevealedTwice(page, 'Read and compare', alertWith(page, 'It is refused'));
});

test('the explanation of access shows its failure in view', async ({ page, account, cluster }) => {
  const { arn } = await createRole(cluster, account, 'payments');
  const context = { 'kms:EncryptionContext:app': 'shop' };
  const Policy = policy(allowAccount(account), allow('Payments', arn, 'kms:Decrypt', { StringEquals: context }));
  const { KeyId } = await createKey(account.admin, 'payments', { Policy });
  await signIn(page, account.admin, `/keys/${KeyId}?tab=access`);
  await button(page, 'Why? payments').click();
  await page.getByLabel('kms:encryptioncontext:app').fill('x');
  await page.setViewportSize(zoomedIn);
  await refuse(page, /access\/explain/);
  await expectRevealedTwice(page, 'Evaluate again', alertWith(page, 'It is refused'));
});

test('the editor of a key policy shows its failures in view', async ({ page, account }) => {
  const { KeyId } = await createKey(account.admin, 'payments');
  const valid = policy(allowAccount(account));
  await page.setViewportSize(zoomedIn);
  await signIn(page, account.admin, `/keys/${KeyId}/policy`);
  await button(page, 'Add statement').click();
  await expectRevealedTwice(page, 'Add to draft', page.getByText('Choose at least one role').first());
  await button(page.getByRole('dialog'), 'Cancel').click();

  await page.setViewportSize(sidewaysPhone);
  await enterPolicy(page, valid.replace('"Allow"', '"Permit"'));
  await expectRevealedTwice(page, 'Review changes', alertWith(page, 'Correct the errors'));
  await enterPolicy(page, valid);
  await button(page, 'Review changes').click();
  await expect(button(page, 'Save policy')).toBeVisible();
  await refuse(page, /TrentService\.PutKeyPolicy/);
  await expectRevealedTwice(page, 'Save policy', alertWith(page, 'The policy was not saved'));
});

test('the pages that create something show their failures in view', async ({ page, account }) => {
  await createKey(account.admin, 'taken');
  await account.admin.client.json('secretsmanager', 'CreateSecret', { Name: 'taken' });
  await page.setViewportSize(sidewaysPhone);
  await signIn(page, account.admin, '/secrets');
  await page.getByRole('link', { name: 'Create secret' }).click();
  await page.getByLabel('Name', { exact: true }).fill('taken');
  await page.getByLabel('Value', { exact: true }).fill('value');
  await expectRevealedTwice(page, 'Create secret', alertWith(page, 'The name is taken'));

  await signIn(page, account.admin, '/keys/create');
  await next(page, 'Name the key');
  await page.getByLabel('Alias').fill('taken');
  await expectRevealedTwice(page, 'Next', page.getByText('Another key in this Region has this alias').first());
  await page.getByLabel('Alias').fill('free');
  await next(page, 'Choose who has access');
  await next(page, 'Review and create');
  await refuse(page, /TrentService\.CreateKey/);
  await expectRevealedTwice(page, 'Create key', alertWith(page, 'The key was not created'));
});
