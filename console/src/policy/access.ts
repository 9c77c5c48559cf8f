import type { Client } from '../api/client';
import { allPages } from '../api/pages';
import { prefixOf } from '../iam/ownership';

export interface Principal {
  type: string;
  arn: string;
  uniqueId?: string;
}

export interface StatementRef {
  policy: string;
  attachedTo: string;
  /** Counted from 0. */
  index: number;
  sid?: string;
}

interface Reason {
  statement?: StatementRef;
  grantId?: string;
}

/** A principal that may perform an action. */
export interface Allowed extends Reason {
  principal: Principal;
  /** Another account or a service, whose own policies are not evaluated. */
  external?: boolean;
  /** What only a real request can settle, such as condition keys. */
  if?: string[];
  /** For a secret or parameter, what allows the KMS key behind it. */
  key?: Reason & { resource: string };
}

export interface Repair {
  /** The words after "kmsd". */
  arguments: string[];
  /** What the command lets someone do, which is more than the one call. */
  effect: string;
  mayRun?: boolean;
}

export interface Explanation {
  allowed: boolean;
  explicit: boolean;
  ground?: string;
  statement?: StatementRef & { text: unknown };
  grant?: { id: string; name?: string; granteePrincipal: string; operations: string[] };
  message?: string;
  principal: Principal;
  action: string;
  resource: string;
  policies?: { kind: string; policy: string; attachedTo: string; allows?: boolean; denies?: boolean }[];
  absentContextKeys?: string[];
  key?: Explanation;
  /** The commands that together allow a denied call. */
  repairs?: Repair[];
}

export interface Question {
  principal: string;
  action: string;
  resource: string;
  context?: Record<string, string[]>;
}

export function whoMay(
  client: Client,
  action: string,
  resource: string,
  signal: AbortSignal,
  context?: Record<string, string[] | undefined>,
): Promise<Allowed[]> {
  return allPages(async (marker) => {
    type Output = { allowed?: Allowed[]; nextMarker?: string };
    const page = await client.admin<Output>(
      'POST',
      '/v1/access/who',
      { action, resource, context, marker },
      { signal },
    );
    return { items: page.allowed ?? [], next: page.nextMarker };
  });
}

export function explain(client: Client, question: Question, signal: AbortSignal): Promise<Explanation> {
  return client.admin('POST', '/v1/access/explain', question, { signal });
}

/** Names a statement by its Sid, or else by its position. */
export function statementName({ index, sid }: { index: number; sid?: string }): string {
  return sid ? `“${sid}”` : `statement ${index + 1}`;
}

/** Names a policy. Those of IAM have names, and a resource has only one. */
export function policyName({ policy, attachedTo }: { policy: string; attachedTo: string }): string {
  const [, , service, , , ...resource] = attachedTo.split(':');
  if (service === 'kms') return 'the key policy';
  if (service !== 'iam' && service !== 'sts') return 'the resource policy';
  const path = resource.join(':').split('/');
  return `policy ${policy.split('/').at(-1) ?? policy} of ${path[0] ?? ''} ${path.at(-1) ?? ''}`;
}

/** Returns the level of a share's statement, and whether it admits the local members of teams. */
export function shareOf(sid = ''): { level: string; members: boolean } | undefined {
  const [, level, members] = /^KmsdShare(Use|Encrypt|Decrypt|Sign|Verify|Admin)(Members)?$/.exec(sid) ?? [];
  return level ? { level: level.toLowerCase(), members: members !== undefined } : undefined;
}

/** Says what allows a call. teamsWith returns the teams that have a share of some level. */
export function sourceName(statement: StatementRef, teamsWith?: (level: string) => string[]): string {
  const share = statement.attachedTo.split(':')[2] === 'kms' ? shareOf(statement.sid) : undefined;
  const prefix = prefixOf(statement.policy);
  const team = /:(?:role|group)\/kmsd-team\/team-(.+)$/.exec(statement.attachedTo)?.[1];
  if (prefix && team) return `the prefix ${prefix.name} of team ${team}`;
  if (!share) return `${statementName(statement)} in ${policyName(statement)}`;
  if (!share.members) return 'its share of the key';
  const teams = teamsWith?.(share.level) ?? [];
  return teams.length > 0 ? `the share of team ${teams.join(' or ')}` : 'the share of their team';
}
