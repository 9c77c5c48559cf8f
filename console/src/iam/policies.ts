import type { Client } from '../api/client';
import { isDenied } from '../api/errors';
import { awsCli } from '../ui/cli';
import { listAll, type Kind } from './api';
import { prefixOf } from './ownership';

/** A policy that applies to a user or role. Its document is read when it is shown. */
export interface PolicyEntry {
  name: string;
  /** How it applies, such as "Inline policy of group auditors". */
  origin: string;
  read: (signal: AbortSignal) => Promise<{ document: string; command: string }>;
}

export interface Policies {
  entries: PolicyEntry[];
  /** The actions that were refused, so that the entries may be incomplete. */
  denied: string[];
}

function inline(client: Client, kind: Kind, holder: string, name: string, origin: string): PolicyEntry {
  const input = { [`${kind}Name`]: holder, PolicyName: name };
  const read: PolicyEntry['read'] = async (signal) => {
    const result = await client.query('iam', `Get${kind}Policy`, input, { signal });
    return {
      document: decodeURIComponent(result.text('PolicyDocument')),
      command: awsCli('iam', `Get${kind}Policy`, input),
    };
  };
  return { name, origin, read };
}

function purposeOf(arn: string): string {
  const prefix = prefixOf(arn);
  if (prefix) return `: owns ${prefix.name} in ${prefix.region}`;
  return arn.includes(':policy/kmsd-run/') ? ": runs the team's applications, and so has their rights" : '';
}

export function managed(client: Client, arn: string, origin: string): PolicyEntry {
  const read: PolicyEntry['read'] = async (signal) => {
    const policy = (await client.query('iam', 'GetPolicy', { PolicyArn: arn }, { signal })).child('Policy');
    const input = { PolicyArn: arn, VersionId: policy.text('DefaultVersionId') };
    const version = (await client.query('iam', 'GetPolicyVersion', input, { signal })).child('PolicyVersion');
    return {
      document: decodeURIComponent(version.text('Document')),
      command: awsCli('iam', 'GetPolicyVersion', input),
    };
  };
  return { name: arn.split('/').pop() ?? arn, origin: origin + purposeOf(arn), read };
}

/** Lists the policies of a user, a role or a group. A user's include those of its groups. */
export async function listPolicies(client: Client, kind: Kind, name: string, signal: AbortSignal): Promise<Policies> {
  const denied: string[] = [];
  const list = (action: string, element: string) =>
    listAll(client, action, element, { [`${kind}Name`]: name }, signal).catch((error: unknown) => {
      if (!isDenied(error)) throw error;
      denied.push(`iam:${action}`);
      return [];
    });
  const [attached, own, groups] = await Promise.all([
    list(`ListAttached${kind}Policies`, 'AttachedPolicies'),
    list(`List${kind}Policies`, 'PolicyNames'),
    kind === 'User' ? list('ListGroupsForUser', 'Groups') : [],
  ]);
  const inherited = await Promise.all(
    groups.map((group) => listPolicies(client, 'Group', group.text('GroupName'), signal)),
  );

  const via = kind === 'Group' ? ` of group ${name}` : '';
  const entries = [
    ...attached.map((policy) => managed(client, policy.text('PolicyArn'), `Managed policy${via}`)),
    ...own.map((policy) => inline(client, kind, name, policy.text(), `Inline policy${via}`)),
    ...inherited.flatMap((group) => group.entries),
  ];
  return { entries, denied: [...new Set([...denied, ...inherited.flatMap((group) => group.denied)])].sort() };
}
