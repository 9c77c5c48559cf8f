import { BlockSubject, ChangeKeyShares, UnblockSubject } from '../src/api/admin.gen';
import type { CallOptions } from '../src/api/client';
import { deduplicated } from '../src/api/repeatable';
import type { Xml } from '../src/api/xml';
import { builtIn, rotationEnded } from './dialogs';
import { expect, policy, test } from './harness';
import { allow } from './keys';

// This test needs no browser.

test('the cluster recognizes the repeat of each write that is listed as deduplicated', async ({ account }) => {
  const { client } = account.admin;
  const sent = new Set<string>();

  /** Sends a listed write twice with one invocation ID, and any other call once. */
  async function call<Output = Xml>(action: string, input: object): Promise<Output> {
    const [service, operation = ''] = action.split(':');
    const options = { invocationId: crypto.randomUUID() };
    const send = () => {
      if (service === 'iam') return client.query(service, operation, input, options);
      return client.json(service as 'kms', operation, input, options);
    };
    const output = (await send()) as Output;
    if (deduplicated.includes(action)) {
      await send();
      sent.add(action);
    }
    return output;
  }

  async function twice(send: (options: CallOptions) => Promise<unknown>): Promise<void> {
    const options = { invocationId: crypto.randomUUID() };
    await send(options);
    await send(options);
  }

  const arn = (resource: string) => `arn:aws:iam::${account.id}:${resource}`;
  const PolicyDocument = policy({ Effect: 'Allow', Action: 'kms:ListKeys', Resource: '*' });
  const PolicyArn = arn('policy/shop');
  const UserName = 'shop';
  const trust = policy({ Effect: 'Allow', Principal: { AWS: arn('root') }, Action: 'sts:AssumeRole' });
  await call('iam:CreateOpenIDConnectProvider', { Url: 'https://id.test', ClientIDList: ['shop'] });
  await call('iam:CreatePolicy', { PolicyName: 'shop', PolicyDocument });
  await call('iam:CreatePolicyVersion', { PolicyArn, PolicyDocument });
  await call('iam:DeletePolicyVersion', { PolicyArn, VersionId: 'v2' });
  for (const kind of ['User', 'Role', 'Group']) {
    const named = { [`${kind}Name`]: 'spare' };
    await call(`iam:Create${kind}`, { ...named, AssumeRolePolicyDocument: kind === 'Role' ? trust : undefined });
    await call(`iam:Attach${kind}Policy`, { ...named, PolicyArn });
    await call(`iam:Detach${kind}Policy`, { ...named, PolicyArn });
    await call(`iam:Delete${kind}`, named);
  }
  await call('iam:DeletePolicy', { PolicyArn });
  await call('iam:CreateUser', { UserName });
  await call('iam:PutUserPolicy', { UserName, PolicyName: 'own', PolicyDocument });
  await call('iam:DeleteUserPolicy', { UserName, PolicyName: 'own' });
  const AccessKeyId = (await call('iam:CreateAccessKey', { UserName })).child('AccessKey').text('AccessKeyId');
  await call('iam:DeleteAccessKey', { UserName, AccessKeyId });

  const { KeyId } = (await call<{ KeyMetadata: { KeyId: string } }>('kms:CreateKey', { MultiRegion: true }))
    .KeyMetadata;
  await call('kms:CreateAlias', { AliasName: 'alias/shop', TargetKeyId: KeyId });
  await call('kms:DeleteAlias', { AliasName: 'alias/shop' });
  const grant = { KeyId, GranteePrincipal: arn('user/shop'), Operations: ['Decrypt'] };
  const { GrantId } = await call<{ GrantId: string }>('kms:CreateGrant', grant);
  await call('kms:RevokeGrant', { KeyId, GrantId });
  const share = { keyId: KeyId, who: [{ kind: 'user', name: UserName }], level: 'use' };
  await twice((options) => client.admin(ChangeKeyShares, share, options));
  await call('kms:ReplicateKey', { KeyId, ReplicaRegion: 'eu-west-1' });
  await call('kms:RotateKeyOnDemand', { KeyId });
  await call('kms:ScheduleKeyDeletion', { KeyId });
  await call('kms:CancelKeyDeletion', { KeyId });

  const SecretId = 'shop';
  const store = async (action: string, input: object) => (await call<{ VersionId: string }>(action, input)).VersionId;
  const first = await store('secretsmanager:CreateSecret', { Name: SecretId, SecretString: 'first' });
  const second = await store('secretsmanager:PutSecretValue', { SecretId, SecretString: 'second' });
  const back = { VersionStage: 'AWSCURRENT', MoveToVersionId: first, RemoveFromVersionId: second };
  await call('secretsmanager:UpdateSecretVersionStage', { SecretId, ...back });
  await call('secretsmanager:RotateSecret', { SecretId, RotationLambdaARN: builtIn(account) });
  await rotationEnded(account);
  await call('secretsmanager:CancelRotateSecret', { SecretId });
  await call('secretsmanager:DeleteSecret', { SecretId });

  const ResourceArn = `arn:aws:ssm:us-east-1:${account.id}:parameter/shop`;
  const Policy = policy({ ...allow('Read', account.id, 'ssm:GetParameter'), Resource: ResourceArn });
  await call('ssm:PutParameter', { Name: 'shop', Value: 'first', Type: 'String', Tier: 'Advanced' });
  const revision = await call<object>('ssm:PutResourcePolicy', { ResourceArn, Policy });
  await call('ssm:DeleteResourcePolicy', { ResourceArn, ...revision });
  await call('ssm:DeleteParameter', { Name: 'shop' });

  const who = { issuer: 'https://id.test', subject: 'carol' };
  await client.admin(BlockSubject, who);
  await twice((options) => client.admin(UnblockSubject, who, options));
  expect([...sent].sort()).toEqual(deduplicated.toSorted());

  // The audit record of a recognized repeat names the first request. A change of shares is a PutKeyPolicy there.
  for (const action of [...deduplicated, 'kms:PutKeyPolicy', 'kmsd:UnblockSubject']) {
    const AttributeValue = action.split(':')[1];
    const input = { LookupAttributes: [{ AttributeKey: 'EventName', AttributeValue }] };
    const records = async () => JSON.stringify(await client.json('cloudtrail', 'LookupEvents', input));
    await expect.poll(records, { message: action }).toContain('repeatOf');
  }
});
