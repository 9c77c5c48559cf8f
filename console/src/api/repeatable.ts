// A call of AWS's APIs that gets no answer is sent again automatically only if this file knows that to be harmless.
// The cluster applies any other write again, which would undo what somebody else has changed in between.

const words = (text: string) => text.trim().split(/\s+/);

const readVerbs = /^(Get|List|Describe|Lookup)/;

/** A step of signing in replaces nothing. */
const signIn = 'sts:AssumeRoleWithWebIdentity';

/** The console's writes that the cluster applies once for each invocation ID. */
export const deduplicated = words(`
  kms:CreateKey kms:ReplicateKey kms:RotateKeyOnDemand kms:ScheduleKeyDeletion kms:CancelKeyDeletion
  kms:CreateAlias kms:DeleteAlias kms:RevokeGrant
  iam:CreateUser iam:DeleteUser iam:CreateRole iam:DeleteRole iam:CreateGroup iam:DeleteGroup
  iam:CreateAccessKey iam:DeleteAccessKey iam:CreatePolicy iam:DeletePolicy iam:DeletePolicyVersion
  iam:DetachUserPolicy iam:DetachRolePolicy iam:DetachGroupPolicy iam:DeleteUserPolicy iam:CreateOpenIDConnectProvider
  secretsmanager:DeleteSecret secretsmanager:RotateSecret secretsmanager:CancelRotateSecret
  secretsmanager:UpdateSecretVersionStage ssm:DeleteParameter ssm:PutResourcePolicy ssm:DeleteResourcePolicy
`);

export function isRepeatableOperation(service: string, operation: string, input: object): boolean {
  const action = `${service}:${operation}`;
  // The token names the new version, and a version that exists keeps its labels.
  if (action === 'secretsmanager:PutSecretValue') return 'ClientRequestToken' in input;
  return readVerbs.test(operation) || action === signIn || deduplicated.includes(action);
}
