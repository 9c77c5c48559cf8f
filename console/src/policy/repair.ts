import { teamName } from '../iam/layout';
import { keyActions } from '../iam/rights';
import { holderOf, shareCommand } from '../keys/shares/api';
import { kmsdCli } from '../ui/cli';
import type { Explanation } from './access';

export interface Repair {
  command: string;
  /** What the command does, which is more than allowing the one call. */
  effect: string;
}

/** The flag of kmsd app update and kmsd team update that allows an action. */
const valueFlags: Record<string, string | undefined> = {
  'secretsmanager:GetSecretValue': 'read-secrets',
  'secretsmanager:PutSecretValue': 'write-secrets',
  'secretsmanager:UpdateSecret': 'write-secrets',
  'ssm:GetParameter': 'read-parameters',
  'ssm:GetParameters': 'read-parameters',
  'ssm:GetParametersByPath': 'parameter-path',
  'ssm:PutParameter': 'write-parameters',
};

/** These are part of a share, but no reason for one. */
const keyLookups = ['kms:DescribeKey', 'kms:GetPublicKey'];

function parseArn(arn: string) {
  const [, , , region = '', account = '', ...rest] = arn.split(':');
  return { region, account, path: rest.join(':') };
}

/** Returns the ARNs of the caller and of its groups or role. A session's own ARN lacks the path of its role. */
function identities({ principal, policies = [] }: Explanation): string[] {
  const own = policies.filter(({ kind }) => kind === 'identity');
  return [principal.arn, ...own.map(({ attachedTo }) => attachedTo)];
}

function shareKey(explanation: Explanation): Repair | undefined {
  const { region, account, path } = parseArn(explanation.resource);
  const caller = identities(explanation).find((arn) => /^(user|role)\//.test(parseArn(arn).path));
  if (!caller || !path.startsWith('key/')) return undefined;
  // An AWS managed key cannot be shared, and its policy does not defer to IAM.
  const defers = explanation.policies?.some(({ kind, allows }) => kind === 'key' && allows);
  if (!defers || keyLookups.includes(explanation.action)) return undefined;
  const holder = holderOf(caller, account);
  // With --only, the command would take away the use that an earlier share allows.
  const command = shareCommand({ keyId: path.slice('key/'.length), who: [holder], level: 'use' }, region);
  const who = holder.kind === 'team' ? 'the whole team' : 'this caller';
  return { command, effect: `allow ${who} every use of the key, without conditions (--only limits it)` };
}

/** Returns the name of one secret or parameter. A final slash or a wildcard would stand for many. */
function valueName(path: string): string | undefined {
  const name = /^secret:(.+)-[A-Za-z\d?]{6}$/.exec(path)?.[1] ?? /^parameter(\/.+)$/.exec(path)?.[1];
  return name && !/[*?]|\/$/.test(name) ? name : undefined;
}

function addValue(explanation: Explanation): Repair | undefined {
  const { region, path } = parseArn(explanation.resource);
  const flag = valueFlags[explanation.action];
  const value = valueName(path);
  const managed = identities(explanation).map((arn) => /:(?:user|role|group)\/kmsd-(app|team)\/(\w[^/]*)$/.exec(arn));
  const [, kind, entity] = managed.find(Boolean) ?? [];
  if (!flag || !value || !kind || !entity) return undefined;
  const name = kind === 'team' ? teamName(entity) : entity;
  const who = kind === 'team' ? `everyone in team ${name}` : `the application ${name}`;
  const verb = flag.startsWith('write-') ? 'read and change' : 'read';
  const below = flag === 'parameter-path' ? ' and the parameters below it' : '';
  const noun = flag.endsWith('secrets') ? 'secrets' : 'parameters';
  const listing = kind === 'team' ? `, and list the names of all ${noun}` : '';
  return {
    command: kmsdCli([kind, 'update', name], { [flag]: value, region }),
    effect: `let ${who} ${verb} ${value}${below}${listing}`,
  };
}

/**
 * Reports whether a Deny, a permissions boundary or a session policy would override a further Allow,
 * or whether that would bypass a condition that someone has written.
 */
function isBlocked({ allowed, explicit, nearest, policies = [] }: Explanation): boolean {
  const limits = (kind: string) => {
    const limiting = policies.filter((policy) => policy.kind === kind);
    return limiting.length > 0 && !limiting.some(({ allows }) => allows);
  };
  const hasCondition = nearest?.conditionKey !== undefined && !nearest.policy.includes(':policy/kmsd-');
  return !allowed && (explicit || hasCondition || limits('boundary') || limits('session'));
}

/** Returns the kmsd command that allows a denied call, if there is one. */
export function repairOf(explanation: Explanation): Repair | undefined {
  const { allowed, action, principal, resource, key } = explanation;
  if (allowed) return key && repairOf(key);
  const sameAccount = parseArn(principal.arn).account === parseArn(resource).account;
  if (!sameAccount || isBlocked(explanation) || (key && isBlocked(key))) return undefined;
  return keyActions('KeysOfUnknownType').includes(action) ? shareKey(explanation) : addValue(explanation);
}
