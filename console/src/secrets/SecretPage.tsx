import Alert from '@cloudscape-design/components/alert';
import Button from '@cloudscape-design/components/button';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { useState } from 'react';
import { hasCode } from '../api/errors';
import { useSession } from '../session/context';
import type { PageProps } from '../shell/router';
import { Loaded } from '../ui/Loaded';
import { Page } from '../ui/Page';
import { useLoad } from '../ui/useLoad';
import { DetailTabs, EventsButton, NotFound, TagTable } from '../values/details';
import { ValuePanel } from '../values/Value';
import { AccessTab, PolicyTab } from './accessTabs';
import { isReplica, loadSecret, secretCall, secretsCrumb, type Secret } from './api';
import { EditDialog, NewValueDialog } from './dialogs';
import { ReplicasTab } from './ReplicasTab';
import { RotationTab } from './Rotation';
import { SecretSummary } from './SecretSummary';
import { VersionsTab } from './VersionsTab';

function Actions({ secret: { arn, metadata, offers }, reload }: { secret: Secret; reload: () => void }) {
  const [open, setOpen] = useState<'value' | 'edit'>();
  const writable = !metadata || (!metadata.DeletedDate && !isReplica(metadata));
  const onClose = () => {
    setOpen(undefined);
    reload();
  };
  return (
    <>
      <SpaceBetween direction="horizontal" size="xs">
        {offers('cloudtrail:LookupEvents') && <EventsButton arn={arn} />}
        {writable && metadata && offers('secretsmanager:UpdateSecret') && (
          <Button onClick={() => setOpen('edit')}>Edit</Button>
        )}
        {writable && offers('secretsmanager:PutSecretValue') && (
          <Button onClick={() => setOpen('value')}>Store a new value</Button>
        )}
      </SpaceBetween>
      {open === 'value' && <NewValueDialog arn={arn} onClose={onClose} />}
      {open === 'edit' && metadata && <EditDialog metadata={metadata} onClose={onClose} />}
    </>
  );
}

function tabsOf(secret: Secret) {
  const { arn, metadata, offers } = secret;
  const readable = offers('secretsmanager:GetSecretValue') && !metadata?.DeletedDate;
  const versions = <VersionsTab secret={secret} readable={readable} />;
  const value = <ValuePanel call={secretCall('GetSecretValue', { SecretId: arn })} />;
  const policy = <PolicyTab secret={secret} />;
  const tabs = [
    { id: 'value', label: 'Value', content: value, shown: readable },
    {
      id: 'access',
      label: 'Who can read it',
      content: <AccessTab secret={secret} />,
      shown: offers('kmsd:ExplainAccess'),
    },
    { id: 'versions', label: 'Versions', content: versions, shown: offers('secretsmanager:ListSecretVersionIds') },
    { id: 'policy', label: 'Policy', content: policy, shown: offers('secretsmanager:GetResourcePolicy') },
  ];
  if (!metadata) return tabs;
  return [
    ...tabs,
    { id: 'rotation', label: 'Rotation', content: <RotationTab metadata={metadata} />, shown: true },
    { id: 'replicas', label: 'Replicas', content: <ReplicasTab metadata={metadata} />, shown: !isReplica(metadata) },
    { id: 'tags', label: 'Tags', content: <TagTable tags={metadata.Tags} />, shown: true },
  ];
}

export default function SecretPage({ params: { name = '' } }: PageProps) {
  const { client, identity } = useSession();
  const state = useLoad((signal) => loadSecret(client, identity.account, name, signal), [client, identity, name]);
  const { data, reload } = state;
  // A change remounts the tabs, so that they do not go on showing what is no longer current.
  const [changes, setChanges] = useState(0);
  const changed = () => {
    setChanges(changes + 1);
    reload();
  };
  const details = (secret: Secret) => (
    <SpaceBetween size="l">
      {secret.metadata ? (
        <SecretSummary metadata={secret.metadata} audited={secret.offers('cloudtrail:LookupEvents')} />
      ) : (
        <Alert>To see the secret's key, rotation and tags, ask for secretsmanager:DescribeSecret.</Alert>
      )}
      <DetailTabs key={changes} noun="secret" tabs={tabsOf(secret)} />
    </SpaceBetween>
  );
  return (
    <Page
      title={data?.metadata?.Name ?? name}
      parents={[secretsCrumb]}
      description={data?.metadata?.Description && <span className="wrap">{data.metadata.Description}</span>}
      actions={data && <Actions secret={data} reload={changed} />}
    >
      {hasCode(state.error, 'ResourceNotFoundException') ? (
        <NotFound noun="secret" list={secretsCrumb} />
      ) : (
        <Loaded state={state} what="the secret">
          {details}
        </Loaded>
      )}
    </Page>
  );
}
