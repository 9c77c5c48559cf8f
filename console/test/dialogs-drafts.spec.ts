import type { Locator, Page } from '@playwright/test';
import { refuse } from './dialogs';
import { expect, signIn, test, visit } from './harness';
import { button, choose, createKey, openAction, submit } from './keys';
import { alertWith, hold } from './policy-faults';
import { openTab } from './values';

/** Types into a field while a write is on its way, and then has the write refused. */
async function typeDuring(page: Page, operation: string, field: Locator, send: () => Promise<void>): Promise<void> {
  const sent = await field.inputValue();
  await refuse(page, operation);
  const write = await hold(page, operation);
  await send();
  await write.reached;
  await field.click({ force: true });
  await page.keyboard.type('late');
  await expect(field).toHaveValue(sent);
  write.release();
  await expect(alertWith(page, 'It is refused')).toBeVisible();
  await field.fill('corrected');
  await expect(field).toHaveValue('corrected');
}

async function openBlock(page: Page): Promise<Locator> {
  await visit(page, '/users');
  await button(page, 'Block a person').click();
  await page.getByLabel('Issuer').fill('https://id.test');
  const name = page.getByLabel('Email address or subject');
  await name.fill('carol');
  return name;
}

test('a form takes no edits while it is submitted', async ({ page, account: { admin } }) => {
  const { KeyId } = await createKey(admin, 'shop');
  await signIn(page, admin, `/keys/${KeyId}`);
  await openTab(page, 'Aliases and tags');
  await button(page, 'Add alias').click();
  const alias = page.getByRole('dialog').getByLabel('Alias').first();
  await alias.fill('spare');
  await typeDuring(page, 'CreateAlias', alias, () => button(page, 'Add').click());

  const write = await hold(page, 'CreateAlias');
  await alias.press('Enter');
  await write.reached;
  await expect(alias).not.toBeFocused();
  write.release();
  await expect(alias).toBeFocused();
  await submit(page, 'Cancel');

  const person = await openBlock(page);
  await button(page, 'Find sign-ins').click();
  await page.getByRole('dialog').getByRole('checkbox').first().check();
  await typeDuring(page, '/v1/blocked-subjects', person, () => button(page, 'Block').click());
  await submit(page, 'Cancel');

  await visit(page, '/secrets');
  await page.getByRole('link', { name: 'Create secret' }).first().click();
  await page.getByLabel('Name', { exact: true }).fill('shop');
  const value = page.getByLabel('Value', { exact: true });
  await value.fill('first');
  await typeDuring(page, 'CreateSecret', value, () => button(page, 'Create secret').click());
});

test('Escape and a click beside a dialog close it only without a draft', async ({ page, account: { admin } }) => {
  const dialog = page.getByRole('dialog');
  const slip = async (field: Locator, draft: string) => {
    await field.press('Escape');
    await page.mouse.click(5, 450);
    await expect(field).toHaveValue(draft);
    await dialog.getByRole('button', { name: /^Close/ }).click();
    await expect(dialog).toHaveCount(0);
  };
  const { KeyId } = await createKey(admin, 'shop');
  await signIn(page, admin, `/keys/${KeyId}`);
  const days = dialog.getByLabel('Waiting period');
  await openAction(page, 'Schedule deletion');
  await days.press('Escape');
  await expect(dialog).toHaveCount(0);
  await openAction(page, 'Schedule deletion');
  await days.fill('9');
  await slip(days, '9');
  await slip(await openBlock(page), 'carol');
});

test('Back asks before it discards a share that was chosen with the mouse', async ({ page, account }) => {
  const { KeyId } = await createKey(account.admin, 'shop');
  await account.createUser('reader');
  await signIn(page, account.admin, '/keys');
  await visit(page, `/keys/${KeyId}`);
  await openTab(page, 'Who can use it');
  await button(page, 'Share').click();
  await choose(page, /^Share with/, 'User');
  const name = page.getByRole('combobox', { name: 'Name or ARN' });
  await name.click();
  await page.getByRole('option', { name: 'reader' }).click();
  await page.goBack();
  await button(page, 'Stay').click();
  await expect(name).toHaveValue('reader');
});
