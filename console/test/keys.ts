import type { Locator, Page } from '@playwright/test';
import type { Client } from '../src/api/client';
import type { KeyMetadata } from '../src/keys/api';
import { expect, policy, type Account, type User } from './harness';
import type { Cluster } from './harness/cluster';
import { run } from './harness/programs';
import { shared } from './harness/shared';

export interface Role {
  arn: string;
  /** Signs as a session of the role. */
  client: Client;
}

export async function createKey({ client }: User, alias: string, input: object = {}): Promise<KeyMetadata> {
  const { KeyMetadata: key } = await client.kms<{ KeyMetadata: KeyMetadata }>('CreateKey', input);
  await client.kms('CreateAlias', { AliasName: `alias/${alias}`, TargetKeyId: key.KeyId });
  return key;
}

export async function describeKey({ client }: User, KeyId: string): Promise<KeyMetadata> {
  return (await client.kms<{ KeyMetadata: KeyMetadata }>('DescribeKey', { KeyId })).KeyMetadata;
}

export async function storedPolicy({ client }: User, KeyId: string): Promise<{ Statement: { Sid?: string }[] }> {
  return JSON.parse((await client.kms<{ Policy: string }>('GetKeyPolicy', { KeyId })).Policy) as { Statement: [] };
}

/** Creates a role without permissions of its own. */
export async function createRole(
  cluster: Cluster,
  { id, admin }: Pick<Account, 'id' | 'admin'>,
  RoleName: string,
  RoleSessionName = 'worker',
): Promise<Role> {
  const trust = policy({ Effect: 'Allow', Principal: { AWS: id }, Action: 'sts:AssumeRole' });
  const created = await admin.client.query('iam', 'CreateRole', { RoleName, AssumeRolePolicyDocument: trust });
  const arn = created.child('Role').text('Arn');
  const session = await admin.client.query('sts', 'AssumeRole', { RoleArn: arn, RoleSessionName });
  const keys = session.child('Credentials');
  const client = await cluster.client({
    accessKeyId: keys.text('AccessKeyId'),
    secretAccessKey: keys.text('SecretAccessKey'),
    sessionToken: keys.text('SessionToken'),
  });
  return { arn, client };
}

export function allow(Sid: string, principal: string, Action: string | string[], Condition?: object) {
  return { Sid, Effect: 'Allow', Principal: { AWS: principal }, Action, Resource: '*', Condition };
}

export function allowAccount({ id }: Account) {
  return allow('Enable IAM User Permissions', `arn:aws:iam::${id}:root`, 'kms:*');
}

/** Makes the same call several times, and ignores whether it succeeds. */
export async function repeat(times: number, client: Client, operation: string, input: object): Promise<void> {
  await Promise.allSettled(Array.from({ length: times }, () => client.kms(operation, input)));
}

export function rows(scope: Page | Locator, table: string): Locator {
  return scope.getByRole('table', { name: table }).locator('tbody tr');
}

export function button(scope: Page | Locator, name: string): Locator {
  return scope.getByRole('button', { name, exact: true });
}

export async function choose(page: Page, select: RegExp, option: string | RegExp): Promise<void> {
  await page.getByRole('button', { name: select }).click();
  await page.getByRole('option', { name: option }).click();
}

export async function pickPrincipal(page: Page, field: string, name: string): Promise<void> {
  await page.getByRole('combobox', { name: field }).fill(name);
  await page.getByRole('option', { name: new RegExp(`^${name}`) }).click();
}

/** Returns the open dialog, after choosing its item in the key's menu. */
export async function openAction(page: Page, item: string): Promise<Locator> {
  await button(page, 'Actions').click();
  await page.getByRole('menuitem', { name: item }).click();
  return page.getByRole('dialog');
}

export async function submit(page: Page, name: string): Promise<void> {
  await button(page.getByRole('dialog'), name).click();
  await expect(page.getByRole('dialog')).toHaveCount(0);
}

export async function shownCommand(scope: Page | Locator, label = 'AWS CLI command'): Promise<string> {
  const toggle = button(scope, label);
  if ((await toggle.getAttribute('aria-expanded')) === 'false') await toggle.click();
  return (await scope.getByRole('group', { name: label }).locator('pre').textContent()) ?? '';
}

/** Runs commands that the console shows in a POSIX shell, with Debian's AWS CLI if there are several. */
export async function runInShell(cluster: Cluster, user: User, script: string): Promise<string> {
  const env = { ...cluster.environment(user), LC_ALL: 'C.UTF-8', PATH: `/usr/bin:${process.env.PATH ?? ''}` };
  const kmsd = 'kmsd() { "$0" "$@"; }';
  return (await run('/bin/sh', ['-ec', `${kmsd}\n${script}`, shared().binary], { env })).stdout;
}

/** Replaces the text in the policy editor by keyboard. */
export async function enterPolicy(page: Page, text: string): Promise<void> {
  await page.getByRole('textbox', { name: 'Key policy' }).press('ControlOrMeta+a');
  await page.keyboard.insertText(text);
}

export async function member(cluster: Cluster, { admin }: Account, name: string, team: string) {
  const printed = await cluster.kmsd(admin, 'user', 'create', name, '--team', team, '--json');
  const { variables } = JSON.parse(printed) as { variables: Record<string, string> };
  const keys = {
    accessKeyId: variables.AWS_ACCESS_KEY_ID ?? '',
    secretAccessKey: variables.AWS_SECRET_ACCESS_KEY ?? '',
  };
  return { ...keys, client: await cluster.client(keys) };
}

export async function next(page: Page, title: string): Promise<void> {
  await button(page, 'Next').click();
  await expect(page.getByRole('heading', { level: 1, name: title })).toBeVisible();
}
