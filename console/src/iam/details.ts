import type { Client } from '../api/client';
import { serverNow } from '../api/clock';
import type { Xml } from '../api/xml';
import { permitted } from '../session/permitted';
import { listAll, tagsOf, type Entity } from './api';
import { pathOf } from './layout';

/** What a list shows about a user or role. A member is absent if the viewer may not know it. */
export interface Details {
  groups?: { name: string; path: string }[];
  policies?: string[];
  state?: 'Active' | 'Deactivated' | 'No access key' | 'Uses tokens' | 'Invited' | 'Invitation expired';
  /** Is empty if no use is recorded. */
  lastUsed?: string;
}

/** Is undefined unless the user has an invitation that they have not accepted. Its tag holds the expiry. */
export function invitationState(user: Xml) {
  const expires = Date.parse(tagsOf(user).get('kmsd:invited') ?? '');
  if (Number.isNaN(expires)) return undefined;
  return serverNow() > expires ? 'Invitation expired' : 'Invited';
}

async function lastUse(client: Client, AccessKeyId: string): Promise<string> {
  const output = await client.query('iam', 'GetAccessKeyLastUsed', { AccessKeyId });
  return output.child('AccessKeyLastUsed').text('LastUsedDate');
}

function allowedOn(client: Client, { arn }: Entity, operations: string[]): Promise<string[]> {
  return permitted(client, operations, (operation) => ({ action: `iam:${operation}`, resource: arn }));
}

async function userDetails(client: Client, user: Entity): Promise<Details> {
  const allowed = await allowedOn(client, user, [
    'GetUser',
    'ListGroupsForUser',
    'ListAttachedUserPolicies',
    'ListAccessKeys',
    'GetAccessKeyLastUsed',
  ]);
  const list = async (operation: string, element: string) =>
    allowed.includes(operation) ? listAll(client, operation, element, { UserName: user.name }) : undefined;
  const readsTags = user.path === pathOf('user') && allowed.includes('GetUser'); // Only people are invited.
  const [groups, policies, keys, person] = await Promise.all([
    list('ListGroupsForUser', 'Groups'),
    list('ListAttachedUserPolicies', 'AttachedPolicies'),
    list('ListAccessKeys', 'AccessKeyMetadata'),
    readsTags ? client.query('iam', 'GetUser', { UserName: user.name }) : undefined,
  ]);
  const details: Details = {
    groups: groups?.map((group) => ({ name: group.text('GroupName'), path: group.text('Path') })),
    policies: policies?.map((policy) => policy.text('PolicyName')),
    state: person && invitationState(person.child('User')),
  };
  if (!keys) return details;
  if (keys.length === 0) details.state ??= 'No access key';
  else details.state ??= keys.some((key) => key.text('Status') === 'Active') ? 'Active' : 'Deactivated';
  if (!allowed.includes('GetAccessKeyLastUsed')) return details;
  const times = await Promise.all(keys.map((key) => lastUse(client, key.text('AccessKeyId'))));
  return { ...details, lastUsed: times.sort().at(-1) ?? '' };
}

async function roleDetails(client: Client, role: Entity): Promise<Details> {
  const allowed = await allowedOn(client, role, ['GetRole']);
  const output = allowed.length > 0 ? await client.query('iam', 'GetRole', { RoleName: role.name }) : undefined;
  return { state: 'Uses tokens', lastUsed: output?.child('Role').child('RoleLastUsed').text('LastUsedDate') };
}

const loaded = new WeakMap<Entity, Promise<Details>>();

/** Loads a row's details once for all of its cells. Reloading a list yields new entities, and so new details. */
export function detailsOf(client: Client, entity: Entity): Promise<Details> {
  const load = entity.kind === 'User' ? userDetails : roleDetails;
  const details = loaded.get(entity) ?? load(client, entity);
  loaded.set(entity, details);
  return details;
}
