import Alert from '@cloudscape-design/components/alert';
import Header from '@cloudscape-design/components/header';
import Link from '@cloudscape-design/components/link';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { useState } from 'react';
import { PrincipalName } from '../../policy/PrincipalName';
import { WhoCanUse } from '../../policy/WhoCanUse';
import { useSession } from '../../session/context';
import { Loading } from '../../ui/Loaded';
import { Table, type TableProps } from '../../ui/Table';
import { useLoad } from '../../ui/useLoad';
import { useLongList } from '../../ui/useLongList';
import { getPolicy } from '../api';
import { usersOf, type Holder } from '../holder';
import { managementActions, typeOf } from '../kinds';
import { keyHref } from '../links';
import { NotChecked } from '../NotChecked';
import { listShares } from '../shares/api';
import { Shares } from '../shares/Shares';
import { useReach } from '../useImpact';
import type { Key, KeyProps } from '../useKey';

function Everyone({ subject: { metadata, offers } }: { subject: Key }) {
  const { client } = useSession();
  const readable = offers('kms:GetKeyPolicy');
  const policy = useLoad(
    async (signal) => (readable ? getPolicy(client, metadata.Arn, signal) : undefined),
    [client, metadata.Arn, readable],
  );
  const hasTeams = policy.data?.includes('kmsd:PrincipalGroupIds');
  const shared = useLoad(
    async (signal) => (hasTeams ? listShares(client, metadata.Arn, signal) : undefined),
    [client, metadata.Arn, hasTeams],
  );
  const teamsWith = (wanted: string) =>
    (shared.data?.shares ?? [])
      .filter(({ kind, level }) => kind === 'team' && level === wanted)
      .map(({ name }) => name);
  const { actions } = typeOf(metadata);
  return (
    <WhoCanUse
      key={metadata.KeyState} // The answer depends on it.
      resource={metadata.Arn}
      noun="key"
      actions={[...actions, ...managementActions]}
      policy={policy.data}
      teamsWith={teamsWith}
    />
  );
}

const title = 'Who can use it through a service?';

const columns: TableProps.ColumnDefinition<Holder>[] = [
  {
    header: 'Principal',
    isRowHeader: true,
    minWidth: 200,
    cell: ({ arn, kind }) => <PrincipalName arn={arn} kind={kind} />,
  },
  { header: 'Through', cell: ({ through }) => through.join(', ') },
  { header: 'Operations', cell: ({ operations }) => operations.join(', ') },
  { header: 'When', cell: ({ conditional }) => (conditional ? 'Under conditions' : 'Always') },
];

function ThroughServices({ subject }: { subject: Key }) {
  const { rights } = useReach(subject);
  const holders = usersOf(rights?.items ?? []).filter(({ through }) => through.length > 0);
  const list = useLongList(holders, { noun: 'readers', pageSize: 10, textOf: ({ arn }) => arn });
  if (!rights) return <Loading what="who can use the key through a service" />;
  const header = (
    <Header
      counter={`(${holders.length})`}
      description="They also need the right to a secret, parameter or KMIP object."
    >
      {title}
    </Header>
  );
  return (
    <SpaceBetween size="s">
      {holders.length > 0 && (
        <Table header={header} ariaLabels={{ tableLabel: title }} columnDefinitions={columns} {...list} />
      )}
      <NotChecked unchecked={rights.unchecked} />
    </SpaceBetween>
  );
}

export function AccessTab({ subject }: KeyProps) {
  const { metadata, offers } = subject;
  const managed = metadata.KeyManager !== 'CUSTOMER';
  const explains = offers('kmsd:ExplainAccess');
  const [changes, setChanges] = useState(0);
  return (
    <SpaceBetween size="l">
      {offers('kms:GetKeyPolicy') && !managed && (
        <Shares subject={subject} reload={() => setChanges((count) => count + 1)} />
      )}
      {explains ? (
        <Everyone key={changes} subject={subject} />
      ) : (
        <Alert>To see everyone who can use this key, ask for kmsd:ExplainAccess.</Alert>
      )}
      {explains && !managed && metadata.KeySpec === 'SYMMETRIC_DEFAULT' && (
        <ThroughServices key={`services ${changes}`} subject={subject} />
      )}
      {managed && (
        <Alert>
          This key&apos;s service uses it for everyone who may read one of its values. See “Who can read it” for each of{' '}
          <Link variant="primary" href={keyHref(metadata.KeyId, { tab: 'dependents' })}>
            the secrets and parameters under this key
          </Link>
          .
        </Alert>
      )}
    </SpaceBetween>
  );
}
