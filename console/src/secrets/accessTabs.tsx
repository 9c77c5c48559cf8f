import { useCallback } from 'react';
import { WhoCanUse } from '../policy/WhoCanUse';
import { useSession } from '../session/context';
import { useLoad } from '../ui/useLoad';
import { send } from '../values/api';
import { TagTable } from '../values/details';
import { tagRows, tagsInput } from '../values/fields';
import { PolicyPanel, type StoredPolicy } from '../values/PolicyPanel';
import { mayChange, secretCall, type Secret, type SecretMetadata, type SecretProps } from './api';

function policyCall(SecretId: string) {
  return secretCall('GetResourcePolicy', { SecretId });
}

function usePolicyReader(secret: Secret) {
  const { client } = useSession();
  return useCallback(
    async (signal?: AbortSignal): Promise<StoredPolicy> => {
      if (!secret.offers('secretsmanager:GetResourcePolicy') || secret.metadata?.DeletedDate) return { text: '' };
      const SecretId = secret.arn;
      const { ResourcePolicy: text = '' } = await send<{ ResourcePolicy?: string }>(
        client,
        policyCall(SecretId),
        signal,
      );
      const put = (ResourcePolicy: string) =>
        secretCall('PutResourcePolicy', { SecretId, ResourcePolicy, BlockPublicPolicy: true });
      return {
        text,
        put: mayChange(secret, 'PutResourcePolicy') ? put : undefined,
        remove:
          text && mayChange(secret, 'DeleteResourcePolicy')
            ? secretCall('DeleteResourcePolicy', { SecretId })
            : undefined,
      };
    },
    [client, secret],
  );
}

export function PolicyTab({ secret, reload }: SecretProps) {
  return (
    <PolicyPanel
      noun="secret"
      arn={secret.arn}
      name={secret.metadata?.Name ?? secret.arn}
      read={usePolicyReader(secret)}
      call={policyCall(secret.arn)}
      reload={reload}
    />
  );
}

export function TagsTab({ secret, reload }: SecretProps) {
  const SecretId = secret.arn;
  const { client } = useSession();
  return (
    <TagTable
      name={secret.metadata?.Name ?? SecretId}
      read={async () => tagRows((await send<SecretMetadata>(client, secretCall('DescribeSecret', { SecretId }))).Tags)}
      tags={secret.metadata?.Tags}
      reload={reload}
      add={
        mayChange(secret, 'TagResource')
          ? (tags) => secretCall('TagResource', { SecretId, Tags: tagsInput(tags) })
          : undefined
      }
      remove={
        mayChange(secret, 'UntagResource') ? (TagKeys) => secretCall('UntagResource', { SecretId, TagKeys }) : undefined
      }
    />
  );
}

export function AccessTab({ secret }: { secret: Secret }) {
  const read = usePolicyReader(secret);
  const { data } = useLoad((signal) => read(signal), [read]);
  return (
    <WhoCanUse
      resource={secret.arn}
      noun="secret"
      policy={data?.text}
      actions={[
        { value: 'secretsmanager:GetSecretValue', label: 'Read the value' },
        { value: 'secretsmanager:PutSecretValue', label: 'Store a new value' },
        { value: 'secretsmanager:UpdateSecret', label: 'Change the value, key or description' },
        { value: 'secretsmanager:PutResourcePolicy', label: 'Change the policy' },
        { value: 'secretsmanager:DeleteSecret', label: 'Delete the secret' },
      ]}
    />
  );
}
