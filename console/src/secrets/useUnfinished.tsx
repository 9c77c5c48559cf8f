import Alert from '@cloudscape-design/components/alert';
import Checkbox from '@cloudscape-design/components/checkbox';
import { useState } from 'react';
import { useSession } from '../session/context';
import { useLoad } from '../ui/useLoad';
import { describeSecret, mayChange, secretCall, type Secret } from './api';
import { pendingVersion } from './Rotation';

/** RotateSecret is refused until an unfinished rotation is given up. Returns the call for that, once it is confirmed. */
export function useUnfinished(secret: Secret) {
  const { client } = useSession();
  // The page may still show a rotation that has finished since.
  const { data, loading } = useLoad(() => describeSecret(client, secret.arn), [client, secret.arn]);
  const [confirmed, setConfirmed] = useState(false);
  const version = data && pendingVersion(data);
  if (!version) return { calls: [], blocked: loading ? 'The console is still checking the last rotation.' : undefined };
  const permitted = mayChange(secret, 'UpdateSecretVersionStage');
  const input = { SecretId: secret.arn, VersionStage: 'AWSPENDING', RemoveFromVersionId: version };
  const notice = (
    <Alert type="warning" header="The last rotation has not finished">
      <p>
        It must be given up before another one can start. If a database already has its password, make the version with
        the label AWSPENDING current instead.
      </p>
      {permitted ? (
        <Checkbox checked={confirmed} onChange={({ detail }) => setConfirmed(detail.checked)}>
          Give up the unfinished rotation
        </Checkbox>
      ) : (
        'For either, ask for secretsmanager:UpdateSecretVersionStage.'
      )}
    </Alert>
  );
  return {
    notice,
    calls: confirmed ? [secretCall('UpdateSecretVersionStage', input)] : [],
    blocked: permitted && !confirmed ? 'Confirm that you give up the unfinished rotation.' : undefined,
  };
}
