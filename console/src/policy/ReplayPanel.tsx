import Alert from '@cloudscape-design/components/alert';
import Container from '@cloudscape-design/components/container';
import Header from '@cloudscape-design/components/header';
import { useState } from 'react';
import { useMay } from '../session/useMay';
import { Loading } from '../ui/Loaded';
import { PeriodControl, recentDays } from './PeriodControl';
import { ReplayResult } from './ReplayResult';

const needed = ['cloudtrail:LookupEvents', 'kms:GetKeyPolicy', 'kms:ListGrants'];

export function ReplayPanel({ keyArn, policy }: { keyArn: string; policy: string }) {
  const [days, setDays] = useState(recentDays);
  const mayAccount = useMay(['cloudtrail:LookupEvents']);
  const mayKey = useMay(['kms:GetKeyPolicy', 'kms:ListGrants'], keyArn);
  const lacking = needed.filter((action) => !(action.startsWith('kms:') ? mayKey(action) : mayAccount(action)));

  function content() {
    if (mayAccount.loading || mayKey.loading) return <Loading what="the replay" />;
    if (lacking.length === 0)
      return <ReplayResult key={`${days} ${policy}`} keyId={keyArn} policy={policy} days={days} />;
    return (
      <Alert type="warning" header="The effect on callers is unknown">
        The replay needs {lacking.join(' and ')}. Ask for the permission, or have someone who has it review the change.
      </Alert>
    );
  }
  return (
    <Container
      header={
        <Header
          description="The key's recorded calls, replayed against the new policy."
          actions={lacking.length === 0 && <PeriodControl days={days} onChange={setDays} />}
        >
          Which past calls would be affected?
        </Header>
      }
    >
      {content()}
    </Container>
  );
}
