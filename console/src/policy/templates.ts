import type { Statement } from './document';

const readActions = ['kms:Describe*', 'kms:List*', 'kms:GetKey*'];

// Administrators get neither kms:CreateGrant nor any cryptographic action, so they can use the key
// only after a change of its policy, which the audit log shows.
const manageActions = [
  ...readActions,
  'kms:Enable*',
  'kms:Disable*',
  'kms:Update*',
  'kms:PutKeyPolicy',
  'kms:RotateKeyOnDemand',
  'kms:CreateAlias',
  'kms:DeleteAlias',
  'kms:TagResource',
  'kms:UntagResource',
  'kms:RevokeGrant',
  'kms:CancelKeyDeletion',
];

export interface KeyKind {
  KeySpec: string;
  KeyUsage: string;
}

/** Returns the actions that applications need for a kind of key. */
function applicationActions({ KeySpec, KeyUsage }: KeyKind): string[] {
  if (KeySpec === 'SYMMETRIC_DEFAULT') return ['kms:Encrypt', 'kms:Decrypt', 'kms:ReEncrypt*', 'kms:GenerateDataKey*'];
  const actions: Record<string, string[]> = {
    ENCRYPT_DECRYPT: ['kms:Encrypt', 'kms:Decrypt', 'kms:ReEncrypt*', 'kms:GetPublicKey'],
    SIGN_VERIFY: ['kms:Sign', 'kms:Verify', 'kms:GetPublicKey'],
    GENERATE_VERIFY_MAC: ['kms:GenerateMac', 'kms:VerifyMac'],
    KEY_AGREEMENT: ['kms:DeriveSharedSecret', 'kms:GetPublicKey'],
    ENCAPSULATE_DECAPSULATE: ['kms:Encapsulate', 'kms:Decapsulate', 'kms:GetPublicKey'],
  };
  return actions[KeyUsage] ?? [];
}

function oneOrMany(values: string[]): string | string[] {
  return values.length === 1 && values[0] ? values[0] : values;
}

function statement(Sid: string, Effect: string, principals: string[], actions: string[]): Statement {
  return { Sid, Effect, Principal: { AWS: oneOrMany(principals) }, Action: oneOrMany(actions), Resource: '*' };
}

export function allowUse(principals: string[], kind: KeyKind): Statement {
  return statement('Allow use', 'Allow', principals, [...applicationActions(kind), 'kms:DescribeKey']);
}

export function allowAdministration(principals: string[], mayDelete: boolean): Statement {
  const actions = mayDelete ? [...manageActions, 'kms:ScheduleKeyDeletion'] : manageActions;
  return statement('Allow administration', 'Allow', principals, actions);
}

export function allowAudit(principals: string[]): Statement {
  return statement('Allow audit', 'Allow', principals, readActions);
}

export function denyUse(principals: string[], kind: KeyKind): Statement {
  return statement('Deny use', 'Deny', principals, applicationActions(kind));
}

export interface KeyAccess {
  administrators: string[];
  administratorsMayDelete: boolean;
  users: string[];
}

/** Returns the policy of a new key. Its first statement is that of the default key policy. */
export function newKeyPolicy(account: string, kind: KeyKind, access: KeyAccess): string {
  const statements = [statement('Enable IAM User Permissions', 'Allow', [`arn:aws:iam::${account}:root`], ['kms:*'])];
  const { administrators, administratorsMayDelete, users } = access;
  if (administrators.length > 0) statements.push(allowAdministration(administrators, administratorsMayDelete));
  if (users.length > 0) statements.push(allowUse(users, kind));
  return JSON.stringify({ Version: '2012-10-17', Statement: statements }, null, 2);
}
