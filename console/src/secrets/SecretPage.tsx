import Button from '@cloudscape-design/components/button';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { useState, type ReactNode } from 'react';
import { hasCode } from '../api/errors';
import { useSession } from '../session/context';
import { href, type PageProps } from '../shell/router';
import { ActionMenu } from '../ui/ActionMenu';
import { Loaded } from '../ui/Loaded';
import { Page } from '../ui/Page';
import { useLoad } from '../ui/useLoad';
import { useModal } from '../ui/useModal';
import { DetailTabs, EventsButton, NotFound, Undescribed } from '../values/details';
import { foldersOf } from '../values/folders';
import { ValuePanel } from '../values/Value';
import { AccessTab, PolicyTab, TagsTab } from './accessTabs';
import {
  isReplica,
  loadSecret,
  mayChange,
  secretCall,
  secretName,
  secretsCrumb,
  type Secret,
  type SecretProps,
} from './api';
import { DeleteDialog, EditDialog, NewValueDialog, RestoreDialog, type SecretDialogProps } from './dialogs';
import { ReplicasTab } from './ReplicasTab';
import { RotationTab } from './Rotation';
import { RotationActions } from './RotationActions';
import { SecretSummary } from './SecretSummary';
import { VersionsTab } from './VersionsTab';

function Actions({ secret, reload }: SecretProps) {
  const { arn, metadata, offers } = secret;
  const [dialog, open] = useModal(reload);
  const opener = (Dialog: (props: SecretDialogProps) => ReactNode) => () =>
    open((onClose) => <Dialog secret={secret} onClose={onClose} />);
  const others = [
    metadata &&
      mayChange(secret, 'UpdateSecret') && {
        text: 'Edit description and key',
        run: () => open((onClose) => <EditDialog secret={secret} metadata={metadata} onClose={onClose} />),
      },
    mayChange(secret, 'DeleteSecret') && { text: 'Delete', run: opener(DeleteDialog) },
  ];
  return (
    <>
      <SpaceBetween direction="horizontal" size="xs">
        {offers('cloudtrail:LookupEvents') && <EventsButton arn={metadata ? arn : arn.replace(/^.*:secret:/, '')} />}
        {(!metadata || metadata.DeletedDate !== undefined) && offers('secretsmanager:RestoreSecret') && (
          <Button onClick={opener(RestoreDialog)}>Restore</Button>
        )}
        {mayChange(secret, 'PutSecretValue') && (
          <Button variant="primary" onClick={opener(NewValueDialog)}>
            Store a new value
          </Button>
        )}
        <ActionMenu actions={others} />
      </SpaceBetween>
      {dialog}
    </>
  );
}

function tabsOf(secret: Secret, reload: () => void) {
  const { arn, metadata, offers } = secret;
  const readable = offers('secretsmanager:GetSecretValue') && !metadata?.DeletedDate;
  const versions = <VersionsTab secret={secret} readable={readable} reload={reload} />;
  const value = <ValuePanel call={secretCall('GetSecretValue', { SecretId: arn })} />;
  const policy = <PolicyTab secret={secret} reload={reload} />;
  const tabs = [
    { id: 'value', label: 'Value', content: value, shown: readable },
    {
      id: 'access',
      label: 'Who can read it',
      content: <AccessTab secret={secret} />,
      shown: offers('kmsd:ExplainAccess'),
    },
    { id: 'versions', label: 'Versions', content: versions, shown: offers('secretsmanager:ListSecretVersionIds') },
    {
      id: 'policy',
      label: 'Policy',
      content: policy,
      shown: offers('secretsmanager:GetResourcePolicy') && !metadata?.DeletedDate,
    },
  ];
  if (!metadata) return tabs;
  return [
    ...tabs,
    {
      id: 'rotation',
      label: 'Rotation',
      content: <RotationTab metadata={metadata} actions={<RotationActions secret={secret} reload={reload} />} />,
      shown: true,
    },
    { id: 'replicas', label: 'Replicas', content: <ReplicasTab metadata={metadata} />, shown: !isReplica(metadata) },
    { id: 'tags', label: 'Tags', content: <TagsTab secret={secret} reload={reload} />, shown: true },
  ];
}

function folderCrumb(path: string) {
  return { text: path.split('/').at(-2) ?? path, href: href('/secrets', { path }) };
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
        <SecretSummary secret={secret} metadata={secret.metadata} reload={changed} />
      ) : (
        <Undescribed
          refusal={secret.refusal}
          advice="To see the secret's key, rotation and tags, ask for secretsmanager:DescribeSecret."
        />
      )}
      <DetailTabs key={changes} noun="secret" tabs={tabsOf(secret, reload)} />
    </SpaceBetween>
  );
  const title = data?.metadata?.Name ?? secretName(name);
  return (
    <Page
      title={title}
      parents={[secretsCrumb(), ...foldersOf(title).map(folderCrumb)]}
      description={data?.metadata?.Description && <span className="wrap">{data.metadata.Description}</span>}
      actions={data && <Actions secret={data} reload={changed} />}
    >
      {hasCode(state.error, 'ResourceNotFoundException') ? (
        <NotFound noun="secret" list={secretsCrumb()} />
      ) : (
        <Loaded state={state} what="the secret">
          {details}
        </Loaded>
      )}
    </Page>
  );
}
