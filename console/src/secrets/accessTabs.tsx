import { WhoCanUse } from '../policy/WhoCanUse';
import { useSession } from '../session/context';
import { useLoad } from '../ui/useLoad';
import { send } from '../values/api';
import { PolicyPanel } from '../values/details';
import { secretCall, type Secret } from './api';

function policyCall(SecretId: string) {
  return secretCall('GetResourcePolicy', { SecretId });
}

function usePolicy({ arn, offers }: Secret) {
  const { client } = useSession();
  const readable = offers('secretsmanager:GetResourcePolicy');
  return useLoad(
    async (signal) => {
      if (!readable) return '';
      return (await send<{ ResourcePolicy?: string }>(client, policyCall(arn), signal)).ResourcePolicy ?? '';
    },
    [client, arn, readable],
  );
}

export function PolicyTab({ secret }: { secret: Secret }) {
  return <PolicyPanel noun="secret" policy={usePolicy(secret)} call={policyCall(secret.arn)} />;
}

export function AccessTab({ secret }: { secret: Secret }) {
  return (
    <WhoCanUse
      resource={secret.arn}
      noun="secret"
      policy={usePolicy(secret).data}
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
