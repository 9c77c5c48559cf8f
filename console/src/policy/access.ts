import {
  ExplainAccess,
  ExplainAccessAllowed,
  type AllowedPrincipal,
  type ExplainAllowedRequest,
  type ExplainRequest,
  type ExplainResponse,
  type StatementRef,
} from '../api/admin.gen';
import type { Client } from '../api/client';
import { allPages } from '../api/pages';
import { prefixOf } from '../iam/ownership';

/** `obstacle` completes "Every call fails while …", if it does. */
export async function whoMay(
  client: Client,
  action: string,
  resource: string,
  signal: AbortSignal,
  context?: ExplainAllowedRequest['context'],
): Promise<{ allowed: AllowedPrincipal[]; obstacle?: string }> {
  let obstacle: string | undefined;
  const allowed = await allPages(async (marker) => {
    const page = await client.admin(ExplainAccessAllowed, { action, resource, context, marker }, { signal });
    obstacle = page.obstacle;
    return { items: page.allowed, next: page.nextMarker };
  });
  return { allowed, obstacle };
}

export function explain(client: Client, question: ExplainRequest, signal: AbortSignal): Promise<ExplainResponse> {
  return client.admin(ExplainAccess, question, { signal });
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
