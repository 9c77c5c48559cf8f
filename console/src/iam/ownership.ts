// These are the names of wire/apis/ownership, by which a team owns a prefix.
import type { Client } from '../api/client';
import { allPages } from '../api/pages';
import { permitted } from '../session/permitted';
import { listAll } from './api';
import { teamName } from './layout';

export const prefixTag = 'kmsd:prefix';

/**
 * Returns the distinct values of prefixTag among a key's tags. Each of its spellings can have its own. A spelling
 * with letters outside ASCII matches no owner's policy, so its value counts as empty.
 */
export function prefixesOf(tags: { TagKey: string; TagValue: string }[]): string[] {
  const spellings = tags.filter(({ TagKey }) => /^kmsd:pref[iİ]x$/iu.test(TagKey));
  return [...new Set(spellings.map(({ TagKey, TagValue }) => (/\P{ASCII}/u.test(TagKey) ? '' : TagValue)))];
}

export interface Prefix {
  name: string;
  region: string;
}

export interface Owner {
  prefix: string;
  /** Such as "team pay". */
  name: string;
}

/** Returns the prefix that a managed policy stands for, if any. */
export function prefixOf(policyArn: string): Prefix | undefined {
  const [, region, name] = /:policy\/kmsd-own\/kmsd-own-([a-z-]+-\d+)-([a-z\d_.-]+)$/.exec(policyArn) ?? [];
  return region && name ? { region, name: `${name.replaceAll('.', '/')}/` } : undefined;
}

/** Returns the value of prefixTag for a new key. It is empty for a name without a slash. */
export function directoryOf(alias: string): string {
  const name = alias.replace(/^alias\//, '');
  return name.slice(0, name.lastIndexOf('/') + 1);
}

function ownerName(kind: string, name: string): string {
  const isTeam = kind !== 'User' && teamName(name) !== name;
  return isTeam ? `team ${teamName(name)}` : `${kind.toLowerCase()} ${name}`;
}

/** Names those to whom a policy is attached. A team appears once for its role and its group. */
async function holdersOf(client: Client, PolicyArn: string, signal: AbortSignal): Promise<string[]> {
  const names = await allPages(async (Marker) => {
    const input = { PolicyArn, PolicyUsageFilter: 'PermissionsPolicy', Marker };
    const page = await client.query('iam', 'ListEntitiesForPolicy', input, { signal });
    const items = ['User', 'Group', 'Role'].flatMap((kind) =>
      page.list(`Policy${kind}s`).map((entity) => ownerName(kind, entity.text(`${kind}Name`))),
    );
    return { items, next: page.text('Marker') };
  });
  return [...new Set(names)].sort();
}

/** Returns the owners of some directories, or undefined if the user may not read that. */
export async function findOwners(client: Client, region: string, directories: string[], signal: AbortSignal) {
  const actions = ['iam:ListPolicies', 'iam:ListEntitiesForPolicy'];
  const allowed = await permitted(client, actions, (action) => ({ action, resource: '*' }), signal);
  if (allowed.length < actions.length) return undefined;
  const input = { Scope: 'Local', PathPrefix: '/kmsd-own/', OnlyAttached: true };
  const owners: Owner[] = [];
  for (const policy of await listAll(client, 'ListPolicies', 'Policies', input, signal)) {
    const prefix = prefixOf(policy.text('Arn'));
    if (prefix?.region !== region || !directories.some((directory) => directory.startsWith(prefix.name))) continue;
    const names = await holdersOf(client, policy.text('Arn'), signal);
    owners.push(...names.map((name) => ({ prefix: prefix.name, name })));
  }
  return owners;
}
