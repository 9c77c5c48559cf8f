import Button from '@cloudscape-design/components/button';
import Header from '@cloudscape-design/components/header';
import StatusIndicator from '@cloudscape-design/components/status-indicator';
import type { Client } from '../api/client';
import { unlessDenied } from '../api/errors';
import type { Xml } from '../api/xml';
import { useSession } from '../session/context';
import { useMay, type May } from '../session/useMay';
import { href, type PageProps } from '../shell/router';
import { Empty } from '../ui/Empty';
import { Loaded } from '../ui/Loaded';
import { Table, type TableProps } from '../ui/Table';
import { Time } from '../ui/Time';
import { useLoad } from '../ui/useLoad';
import { useModal } from '../ui/useModal';
import { AccessKeyDialog, LastUse, type KeyChange } from './AccessKeyDialog';
import { entityOf, listAll, type Entity } from './api';
import { CredentialCommands } from './CredentialCommands';
import { invitationState } from './details';
import { EntityPage } from './EntityPage';
import { runnerOf } from './runBy';
import { RunBy } from './runByFacts';

interface AccessKey {
  id: string;
  active: boolean;
  created: string;
  /** Empty if it was never used, and absent if the user may not know. */
  lastUsed?: string;
}

async function describe(client: Client, key: Xml, signal: AbortSignal): Promise<AccessKey> {
  const id = key.text('AccessKeyId');
  const use = await client.query('iam', 'GetAccessKeyLastUsed', { AccessKeyId: id }, { signal }).catch(unlessDenied);
  const lastUsed = use?.child('AccessKeyLastUsed').text('LastUsedDate');
  return { id, active: key.text('Status') === 'Active', created: key.text('CreateDate'), lastUsed };
}

const columns: TableProps.ColumnDefinition<AccessKey>[] = [
  { header: 'Access key ID', isRowHeader: true, cell: ({ id }) => id },
  {
    header: 'Status',
    cell: ({ active }) => (
      <StatusIndicator type={active ? 'success' : 'stopped'}>{active ? 'Active' : 'Inactive'}</StatusIndicator>
    ),
  },
  { header: 'Created', cell: ({ created }) => <Time value={created} /> },
  {
    header: 'Last used',
    cell: ({ lastUsed }) => <LastUse time={lastUsed} />,
  },
];

function KeyTable({ user, may }: { user: Entity; may: May }) {
  const { client } = useSession();
  const keys = useLoad(
    async (signal) => {
      const listed = await listAll(client, 'ListAccessKeys', 'AccessKeyMetadata', { UserName: user.name }, signal);
      return Promise.all(listed.map((key) => describe(client, key, signal)));
    },
    [client, user.name],
  );
  const [dialog, open] = useModal(keys.reload);
  const action = (key: AccessKey, change: KeyChange) => {
    const isOnlyActive = !keys.data?.some((other) => other.active && other !== key);
    const confirm = (onClose: () => void) => (
      <AccessKeyDialog user={user} {...key} isOnlyActive={isOnlyActive} change={change} onClose={onClose} />
    );
    return (
      <Button variant="inline-link" ariaLabel={`${change} ${key.id}`} onClick={() => open(confirm)}>
        {change}
      </Button>
    );
  };
  const cell = (key: AccessKey) => (
    <span className="inline-row">
      {may('iam:UpdateAccessKey') && action(key, key.active ? 'Deactivate' : 'Activate')}
      {may('iam:DeleteAccessKey') && action(key, 'Delete')}
    </span>
  );
  const changes = may('iam:UpdateAccessKey') || may('iam:DeleteAccessKey');
  return (
    <>
      <Loaded state={keys} what="the access keys">
        {(items) => (
          <Table
            header={<Header counter={`(${items.length})`}>Access keys</Header>}
            ariaLabels={{ tableLabel: 'Access keys' }}
            columnDefinitions={changes ? [...columns, { header: 'Actions', cell }] : columns}
            items={items}
            empty={<Empty title="No access keys" />}
            footer={<CredentialCommands entity={user} />}
          />
        )}
      </Loaded>
      {dialog}
    </>
  );
}

function AccessKeys({ user }: { user: Xml }) {
  const may = useMay(['iam:ListAccessKeys', 'iam:UpdateAccessKey', 'iam:DeleteAccessKey'], user.text('Arn'));
  return may('iam:ListAccessKeys') && <KeyTable user={entityOf('User', user)} may={may} />;
}

function facts(user: Xml) {
  const runner = runnerOf(user);
  const invitation = invitationState(user);
  return [
    ...(runner ? [{ label: 'Run by', value: <RunBy {...runner} /> }] : []),
    ...(invitation ? [{ label: 'State', value: invitation }] : []),
  ];
}

export default function UserPage({ params: { name = '' } }: PageProps) {
  const may = useMay(['cloudtrail:LookupEvents']);
  const calls = may('cloudtrail:LookupEvents') && <Button href={href('/audit', { userId: name })}>View calls</Button>;
  return (
    <EntityPage kind="User" name={name} actions={calls} facts={facts}>
      {(user) => <AccessKeys user={user} />}
    </EntityPage>
  );
}
