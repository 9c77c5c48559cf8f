// A call that gets no answer is sent again automatically only if this file knows that to be harmless. The cluster
// applies any other write again, which would undo what somebody else has changed in between.

const words = (text: string) => text.trim().split(/\s+/);

const readVerbs = /^(Get|List|Describe|Lookup)/;

/** The reads among kmsd's own routes that use POST, and the steps of signing in, which replace nothing. */
const harmless = words(`
  /v1/access/check /v1/access/denial /v1/access/explain /v1/access/policy-check /v1/access/policy-replay /v1/access/who
  /v1/audit/search /v1/events/search /v1/explain /v1/key-activity /v1/key-dependents /v1/key-inventory
  /v1/key-shares /v1/key-shares/check /v1/people/report /v1/people/search /v1/sso/teams
  /v1/console/links /v1/console/login sts:AssumeRoleWithWebIdentity
`);

/** The console's writes that the cluster applies once for each invocation ID. */
export const deduplicated = words(`
  kms:CreateKey kms:ReplicateKey kms:RotateKeyOnDemand kms:ScheduleKeyDeletion kms:CancelKeyDeletion
  kms:CreateAlias kms:DeleteAlias kms:RevokeGrant
  iam:CreateUser iam:DeleteUser iam:CreateRole iam:DeleteRole iam:CreateGroup iam:DeleteGroup
  iam:CreateAccessKey iam:DeleteAccessKey iam:CreatePolicy iam:DeletePolicy iam:DeletePolicyVersion
  iam:DetachUserPolicy iam:DetachRolePolicy iam:DetachGroupPolicy iam:DeleteUserPolicy iam:CreateOpenIDConnectProvider
  secretsmanager:DeleteSecret secretsmanager:RotateSecret secretsmanager:CancelRotateSecret
  secretsmanager:UpdateSecretVersionStage ssm:DeleteParameter ssm:PutResourcePolicy ssm:DeleteResourcePolicy
  /v1/key-shares/change /v1/blocked-subjects/removal
`);

export function isRepeatableOperation(service: string, operation: string, input: object): boolean {
  const action = `${service}:${operation}`;
  // The token names the new version, and a version that exists keeps its labels.
  if (action === 'secretsmanager:PutSecretValue') return 'ClientRequestToken' in input;
  return readVerbs.test(operation) || harmless.includes(action) || deduplicated.includes(action);
}

export function isRepeatableRoute(method: string, path: string): boolean {
  return method === 'GET' || (method === 'POST' && (harmless.includes(path) || deduplicated.includes(path)));
}
