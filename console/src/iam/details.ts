import type { Client } from '../api/client';
import { serverNow } from '../api/clock';
import type { Xml } from '../api/xml';
import { isPermitted, permitted } from '../session/permitted';
import { listAll, tagsOf, unlessMissing, type Entity } from './api';
import { pathOf } from './layout';
import { prefixOf, type Prefix } from './ownership';

/** What a list shows about a user or role. A member is absent if the viewer may not know it. */
export interface Details {
  groups?: { name: string; path: string }[];
  policies?: string[];
  state?: 'Active' | 'Deactivated' | 'No access key' | 'Uses tokens' | 'Invited' | 'Invitation expired';
  /** A team's local members, and the prefixes that it owns. */
  members?: string;
  prefixes?: Prefix[];
  /** Is empty if no use is recorded. IAM forgets the use of a deleted access key. */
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
  if (keys.length === 0 || !allowed.includes('GetAccessKeyLastUsed')) return details;
  const times = await Promise.all(keys.map((key) => lastUse(client, key.text('AccessKeyId'))));
  return { ...details, lastUsed: times.sort().at(-1) ?? '' };
}

async function roleDetails(client: Client, role: Entity): Promise<Details> {
  const allowed = await allowedOn(client, role, ['GetRole']);
  const output = allowed.length > 0 ? await client.query('iam', 'GetRole', { RoleName: role.name }) : undefined;
  return { state: 'Uses tokens', lastUsed: output?.child('Role').child('RoleLastUsed').text('LastUsedDate') };
}

/** Names the users in a team's group. */
export async function teamMembers(client: Client, role: Entity, signal?: AbortSignal) {
  const check = { action: 'iam:GetGroup', resource: role.arn.replace(':role/', ':group/') };
  if (!(await isPermitted(client, check, signal))) return undefined;
  const users = await unlessMissing(listAll(client, 'GetGroup', 'Users', { GroupName: role.name }, signal));
  return (users ?? []).map((user) => user.text('UserName')).join(', ');
}

export async function teamPrefixes(client: Client, role: Pick<Entity, 'arn' | 'name'>, signal?: AbortSignal) {
  if (!(await isPermitted(client, { action: 'iam:ListAttachedRolePolicies', resource: role.arn }, signal)))
    return undefined;
  const named = { RoleName: role.name };
  const policies = await listAll(client, 'ListAttachedRolePolicies', 'AttachedPolicies', named, signal);
  return policies.flatMap((policy) => prefixOf(policy.text('PolicyArn')) ?? []);
}

export async function teamDetails(client: Client, role: Entity): Promise<Details> {
  const [members, prefixes] = await Promise.all([teamMembers(client, role), teamPrefixes(client, role)]);
  return { members, prefixes };
}

const loaded = new WeakMap<Entity, Promise<Details>>();

/** Loads a row's details once for all of its cells. Reloading a list yields new entities, and so new details. */
export function detailsOf(client: Client, entity: Entity): Promise<Details> {
  const ofRole = entity.path === pathOf('team') ? teamDetails : roleDetails;
  const load = entity.kind === 'User' ? userDetails : ofRole;
  const details = loaded.get(entity) ?? load(client, entity);
  loaded.set(entity, details);
  return details;
}
