import type { Client } from '../api/client';
import { allPages } from '../api/pages';
import type { Xml } from '../api/xml';

export type Kind = 'User' | 'Role' | 'Group';

export interface Entity {
  name: string;
  arn: string;
  path: string;
  created: string;
  /** Only roles have one. */
  description: string;
}

export function entityOf(kind: Kind, xml: Xml): Entity {
  return {
    name: xml.text(`${kind}Name`),
    arn: xml.text('Arn'),
    path: xml.text('Path'),
    created: xml.text('CreateDate'),
    description: xml.text('Description'),
  };
}

/** Returns all members of the list that an IAM operation returns in the element of the given name. */
export function listAll(client: Client, action: string, element: string, input: object, signal?: AbortSignal) {
  return allPages(async (marker) => {
    const result = await client.query('iam', action, { ...input, MaxItems: 1000, Marker: marker }, { signal });
    return { items: result.list(element), next: result.text('Marker') };
  });
}

export async function listEntities(client: Client, kind: Kind, signal?: AbortSignal): Promise<Entity[]> {
  const members = await listAll(client, `List${kind}s`, `${kind}s`, {}, signal);
  return members.map((member) => entityOf(kind, member));
}

export const listUsers = (client: Client, signal?: AbortSignal) => listEntities(client, 'User', signal);
export const listRoles = (client: Client, signal?: AbortSignal) => listEntities(client, 'Role', signal);
