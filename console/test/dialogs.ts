import type { Locator, Page } from '@playwright/test';
import { expect, type Account } from './harness';
import { button } from './keys';

/** Refuses an operation, which is X-Amz-Target's or the end of the path, until the page's routes are removed. */
export async function refuse(page: Page, operation: string, code = 'ValidationException'): Promise<void> {
  await page.route('**', (route, request) =>
    (request.headers()['x-amz-target'] ?? request.url()).endsWith(operation)
      ? route.fulfill({ status: 400, json: { __type: code, message: 'It is refused.' } })
      : route.fallback(),
  );
}

/** Submits the open dialog, and checks that it stays open with a failure. */
export async function expectFailure(page: Page, submit: string, text: string | RegExp): Promise<Locator> {
  const dialog = page.getByRole('dialog');
  await button(dialog, submit).click();
  await expect(dialog.getByRole('alert')).toContainText(text);
  return dialog;
}

export interface Described {
  Description?: string;
  Tags?: { Key: string; Value: string }[];
  RotationEnabled?: boolean;
  RotationRules?: { AutomaticallyAfterDays?: number };
  LastRotatedDate?: number;
  VersionIdsToStages: Record<string, string[]>;
}

/** Calls Secrets Manager on the secret shop, as another tab would. */
export function onSecret<Output = Described>({ admin }: Account, operation: string, input: object = {}) {
  const named = operation === 'CreateSecret' ? { Name: 'shop' } : { SecretId: 'shop' };
  return admin.client.json<Output>('secretsmanager', operation, { ...named, ...input });
}

export function onParameter({ admin }: Account, operation: string, input: object = {}) {
  return admin.client.json<{ Parameter: { Value: string } }>('ssm', operation, { Name: 'shop', ...input });
}

export function builtIn({ id }: Account): string {
  return `arn:aws:lambda:us-east-1:${id}:function:kmsd-random-password`;
}

/** Waits until no version of the secret is only pending. */
export async function rotationEnded(account: Account): Promise<void> {
  const labels = async () => Object.values((await onSecret(account, 'DescribeSecret')).VersionIdsToStages);
  await expect.poll(labels).not.toContainEqual(['AWSPENDING']);
}
