// These are the names of internal/apis/ownership, by which a team owns a prefix.
import type { Client } from '../api/client';
import { permitted } from '../session/permitted';
import { listAll } from './api';
import { teamName } from './layout';

export const prefixTag = 'kmsd:prefix';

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

async function holdersOf(client: Client, PolicyArn: string, signal: AbortSignal): Promise<string[]> {
  const input = { PolicyArn, EntityFilter: 'Role', PolicyUsageFilter: 'PermissionsPolicy' };
  const roles = await listAll(client, 'ListEntitiesForPolicy', 'PolicyRoles', input, signal);
  const names = roles.map((role) => role.text('RoleName'));
  return names.map((name) => (teamName(name) === name ? `role ${name}` : `team ${teamName(name)}`));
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
