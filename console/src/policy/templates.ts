import type { Statement } from './document';

const readActions = ['kms:Describe*', 'kms:List*', 'kms:GetKey*'];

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

export function allowAudit(principals: string[]): Statement {
  return statement('Allow audit', 'Allow', principals, readActions);
}

export function denyUse(principals: string[], kind: KeyKind): Statement {
  return statement('Deny use', 'Deny', principals, applicationActions(kind));
}

/** Returns a first policy for a secret or parameter. It leaves access to the account's IAM policies, as none does. */
export function resourcePolicyTemplate(arn: string): string {
  const [, , service, , account = ''] = arn.split(':');
  const action = service === 'ssm' ? 'ssm:GetParameter' : 'secretsmanager:GetSecretValue';
  const statements = [statement('Readers', 'Allow', [`arn:aws:iam::${account}:root`], [action])];
  return JSON.stringify({ Version: '2012-10-17', Statement: statements });
}

export function defaultKeyPolicy(account: string): string {
  const statements = [statement('Enable IAM User Permissions', 'Allow', [`arn:aws:iam::${account}:root`], ['kms:*'])];
  return JSON.stringify({ Version: '2012-10-17', Statement: statements }, null, 2);
}
