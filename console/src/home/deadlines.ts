import {
  GetKeyDeadlines,
  GetParameterDeadlines,
  GetSecretDeadlines,
  type AccessCheck,
  type Deadline,
} from '../api/admin.gen';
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

function describe(deadline: Known): Finding {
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

function readCheck({ kind, arn }: Deadline): AccessCheck {
  return { action: kind === 'parameter_expiry' ? 'ssm:GetParameter' : 'secretsmanager:GetSecretValue', resource: arn };
}

/** Returns a check that shows the deadlines that the server has found. */
export function deadlines(resources: keyof typeof operations, ...kinds: Kind[]): Check['run'] {
  return async ({ client }, signal, ownOnly) => {
    const answer = await client.admin(operations[resources], {}, { signal });
    const found = (answer.deadlines ?? []).filter((each): each is Known => kinds.some((kind) => kind === each.kind));
    const shown = ownOnly && resources !== 'keys' ? await permitted(client, found, readCheck, signal) : found;
    const denied = [...new Set(kinds.flatMap((kind) => answer.denied?.[kind] ?? []))];
    const total = kinds.reduce((sum, kind) => sum + (answer.counts?.[kind] ?? 0), 0);
    const reasons = [
      denied.length > 0 && `You lack ${denied.join(' and ')} for some ${resources}.`,
      answer.partial && `There are too many ${resources} to check all.`,
      total > found.length && `These are the most urgent of ${formatCount(total)}.`,
    ];
    return {
      findings: shown.map((deadline) => ({ ...describe(deadline), arn: deadline.arn })),
      partial: reasons.filter(Boolean).join(' '),
    };
  };
}
