import type { Client } from '../api/client';
import { allPages } from '../api/pages';
import { isPermitted } from '../session/permitted';

export const adminPolicy = 'AdministratorAccess';

export const managedPolicyArn = (name: string) => `arn:aws:iam::aws:policy/${name}`;

/** Returns the lowercase names of the groups and roles that have adminPolicy, unless the user may not list them. */
export async function listAdministrators(client: Client, signal?: AbortSignal): Promise<string[] | undefined> {
  const PolicyArn = managedPolicyArn(adminPolicy);
  if (!(await isPermitted(client, { action: 'iam:ListEntitiesForPolicy', resource: PolicyArn }, signal)))
    return undefined;
  return allPages(async (Marker) => {
    const input = { PolicyArn, PolicyUsageFilter: 'PermissionsPolicy', Marker };
    const page = await client.query('iam', 'ListEntitiesForPolicy', input, { signal });
    const items = ['Group', 'Role'].flatMap((kind) =>
      page.list(`Policy${kind}s`).map((entity) => entity.text(`${kind}Name`).toLowerCase()),
    );
    return { items, next: page.text('Marker') };
  });
}
