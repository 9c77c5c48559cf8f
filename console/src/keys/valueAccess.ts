import type { Client } from '../api/client';
import { whoMay } from '../policy/access';

const readByPath = 'ssm:GetParametersByPath';

/** The actions on a value for which its service makes each call to the key. */
const causes: Record<string, string[] | undefined> = {
  'secretsmanager kms:Decrypt': ['secretsmanager:GetSecretValue'],
  'secretsmanager kms:GenerateDataKey': ['secretsmanager:PutSecretValue', 'secretsmanager:UpdateSecret'],
  'ssm kms:Decrypt': ['ssm:GetParameter', 'ssm:GetParameters', 'ssm:GetParameterHistory', readByPath],
  'ssm kms:Encrypt': ['ssm:PutParameter'],
  'ssm kms:GenerateDataKey': ['ssm:PutParameter'],
};

/** Returns the ARNs of the paths above a parameter. */
function pathsAbove(arn: string): string[] {
  const [root = '', ...names] = arn.split('/');
  return names.map((_, depth) => `${root}/${names.slice(0, depth).join('/')}`);
}

/** Returns the principals that may do something to a secret or parameter that causes a call to its key. */
export async function whoCauses(client: Client, keyAction: string, value: string, signal: AbortSignal) {
  const principals = new Set<string>();
  for (const action of causes[`${value.split(':')[2] ?? ''} ${keyAction}`] ?? []) {
    for (const resource of action === readByPath ? pathsAbove(value) : [value]) {
      for (const { principal } of await whoMay(client, action, resource, signal)) principals.add(principal.arn);
    }
  }
  return principals;
}
