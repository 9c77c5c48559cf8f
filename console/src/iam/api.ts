import type { Client } from '../api/client';
import { hasCode } from '../api/errors';
import { allPages } from '../api/pages';
import type { RecognizedPolicy } from '../api/admin.gen';
import type { Xml } from '../api/xml';

export type Kind = 'User' | 'Role' | 'Group';

export interface Entity {
  kind: Kind;
  id: string;
  name: string;
  arn: string;
  path: string;
  created: string;
  /** Only roles have a description and a trust policy. */
  description: string;
  trust: string;
  /** Is set by withAdmitted, unless the node cannot recognize trust policies. */
  admits?: RecognizedPolicy | Error;
}

/** Limits the users or roles that are read at the same time. */
export const callsAtOnce = 8;

export function entityOf(kind: Kind, xml: Xml): Entity {
  return {
    kind,
    id: xml.text(`${kind}Id`),
    name: xml.text(`${kind}Name`),
    arn: xml.text('Arn'),
    path: xml.text('Path'),
    created: xml.text('CreateDate'),
    description: xml.text('Description'),
    trust: decodeURIComponent(xml.text('AssumeRolePolicyDocument')),
  };
}

/** Returns all members of the list that an IAM operation returns in the element of the given name. */
export function listAll(client: Client, action: string, element: string, input: object, signal?: AbortSignal) {
  return allPages(async (marker) => {
    const result = await client.query('iam', action, { ...input, MaxItems: 1000, Marker: marker }, { signal });
    return { items: result.list(element), next: result.text('Marker') };
  });
}

export async function listEntities(client: Client, kind: Kind, signal?: AbortSignal, path?: string): Promise<Entity[]> {
  const members = await listAll(client, `List${kind}s`, `${kind}s`, { PathPrefix: path }, signal);
  return members.map((member) => entityOf(kind, member)).filter((entity) => !path || entity.path === path);
}

export const listUsers = (client: Client, signal?: AbortSignal) => listEntities(client, 'User', signal);
export const listRoles = (client: Client, signal?: AbortSignal) => listEntities(client, 'Role', signal);

export const iamCall = (operation: string, input: object) => ({ service: 'iam', operation, input }) as const;

/** Returns undefined if the call finds no such entity. */
export function unlessMissing<Output>(call: Promise<Output>): Promise<Output | undefined> {
  return call.catch((error: unknown) => {
    if (!hasCode(error, 'NoSuchEntity')) throw error;
    return undefined;
  });
}

export function tagsOf(entity: Xml): Map<string, string> {
  return new Map(entity.list('Tags').map((tag) => [tag.text('Key'), tag.text('Value')]));
}

/** Reads the tags of a user or role. It fails if another has taken its name since it was listed. */
export async function currentTags(client: Client, { kind, name, id }: Entity, signal?: AbortSignal) {
  const current = (await client.query('iam', `Get${kind}`, { [`${kind}Name`]: name }, { signal })).child(kind);
  if (current.text(`${kind}Id`) !== id) throw new Error(`${name} was deleted and created again. Refresh the list.`);
  return tagsOf(current);
}
