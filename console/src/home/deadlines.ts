import {
  GetKeyDeadlines,
  GetParameterDeadlines,
  GetSecretDeadlines,
  type Deadline,
  type DeletionGroup,
} from '../api/admin.gen';
import type { Client } from '../api/client';
import { parameterHref } from '../parameters/api';
import { secretHref } from '../secrets/api';
import { permitted } from '../session/permitted';
import { href } from '../shell/router';
import { formatCount, formatDay, formatRelative } from '../ui/format';
import type { Check, Finding } from './check';

type Kind =
  | 'key_deletion'
  | 'material_missing'
  | 'material_expiry'
  | 'key_rotation'
  | 'secret_deletion'
  | 'secret_rotation'
  | 'parameter_expiry';

type Known = Deadline & { kind: Kind };

const operations = { keys: GetKeyDeadlines, secrets: GetSecretDeadlines, parameters: GetParameterDeadlines };

function describeUse({ kind, lastUsed, lastRefused }: Deadline): string {
  if (lastRefused) return 'is still called';
  // Secrets Manager keeps only the day of the last read.
  if (kind === 'secret_deletion') return `was read on ${formatDay(lastUsed ?? 0)} (UTC)`;
  return `was used ${formatRelative(lastUsed ?? 0)}`;
}

/** Several deletions under one prefix are usually intended, such as the erasures of customers. */
function describeGroup({ kind, name, alias, lastRefused }: Known, { prefix, count, firstDue }: DeletionGroup): Finding {
  const areKeys = kind === 'key_deletion';
  const first = firstDue ? `the first ${formatRelative(firstDue)}` : 'after their replicas';
  const called = lastRefused ? ` At least one is still called: ${alias ?? name}.` : '';
  return {
    text: `${formatCount(count)} used ${areKeys ? 'keys' : 'secrets'} under ${prefix} will be destroyed, ${first}.${called}`,
    fix: 'Review them',
    href: areKeys
      ? href('/keys', { search: `alias/${prefix}`, state: firstDue ? 'PendingDeletion' : 'PendingReplicaDeletion' })
      : href('/secrets', { path: prefix, deleted: 'shown' }),
  };
}

function describe(deadline: Known): Finding {
  if (deadline.group) return describeGroup(deadline, deadline.group);
  const { kind, name, alias, due } = deadline;
  const label = alias ?? name;
  const when = due ? formatRelative(due) : 'after its replicas';
  const use = describeUse(deadline);
  const deletion = { text: `${label} will be destroyed ${when}, but ${use}.`, fix: 'Cancel the deletion' };
  const material = (state: string) => ({
    text: `The material of ${label} ${state}. Import it with aws kms import-key-material.`,
    fix: 'Open the key',
    href: href(`/keys/${name}`),
  });
  switch (kind) {
    case 'key_deletion':
      return { ...deletion, href: href(`/keys/${name}`) };
    case 'secret_deletion':
      return { ...deletion, href: secretHref(name) };
    case 'material_missing':
      return material(`is missing or has expired, but the key ${use}`);
    case 'material_expiry':
      return material(`expires ${when}`);
    case 'key_rotation':
      return { text: `${label} was due ${when}.`, fix: 'Rotate it', href: href(`/keys/${name}`, { tab: 'rotation' }) };
    case 'secret_rotation':
      return {
        text: `The rotation of ${name} has failed or is overdue.`,
        fix: 'See why',
        href: secretHref(name, { tab: 'rotation' }),
      };
    case 'parameter_expiry':
      return { text: `${name} expires ${when}.`, fix: 'Open the parameter', href: parameterHref(name) };
  }
}

const arnsOf = ({ arn, group }: Deadline) => group?.urgent ?? [arn];

/** Keeps the deadlines of the secrets or parameters that the user can read. */
async function readable(client: Client, found: Known[], action: string, signal: AbortSignal) {
  const allowed = await permitted(client, found.flatMap(arnsOf), (resource) => ({ action, resource }), signal);
  return found.filter((deadline) => arnsOf(deadline).some((arn) => allowed.includes(arn)));
}

const readActions = { secrets: 'secretsmanager:GetSecretValue', parameters: 'ssm:GetParameter' };

/** Returns a check that shows the deadlines that the server has found. */
export function deadlines(resources: keyof typeof operations, ...kinds: Kind[]): Check['run'] {
  return async ({ client }, signal, ownOnly) => {
    const answer = await client.admin(operations[resources], {}, { signal });
    const found = (answer.deadlines ?? []).filter((each): each is Known => kinds.some((kind) => kind === each.kind));
    const shown =
      ownOnly && resources !== 'keys' ? await readable(client, found, readActions[resources], signal) : found;
    const denied = [...new Set(kinds.flatMap((kind) => answer.denied?.[kind] ?? []))];
    const total = kinds.reduce((sum, kind) => sum + (answer.counts?.[kind] ?? 0), 0);
    const covered = found.reduce((sum, { group }) => sum + (group?.count ?? 1), 0);
    const reasons = [
      denied.length > 0 && `You lack ${denied.join(' and ')} for some ${resources}.`,
      answer.partial && `There are too many ${resources} to check all.`,
      total > covered && `These are the most urgent of ${formatCount(total)}.`,
    ];
    return {
      findings: shown.map((deadline) => ({ ...describe(deadline), arns: arnsOf(deadline) })),
      partial: reasons.filter(Boolean).join(' '),
    };
  };
}
