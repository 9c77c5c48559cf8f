import Header from '@cloudscape-design/components/header';
import SpaceBetween from '@cloudscape-design/components/space-between';
import type { TableProps } from '@cloudscape-design/components/table';
import { Commands } from '../keys/Commands';
import { Lines } from '../policy/Lines';
import { useSession } from '../session/context';
import { Empty } from '../ui/Empty';
import { visible } from '../ui/format';
import { ListTable } from '../ui/ListTable';
import { Loaded } from '../ui/Loaded';
import { ResourceLink } from '../ui/ResourceLink';
import { Time } from '../ui/Time';
import { useLoad } from '../ui/useLoad';
import { useModal } from '../ui/useModal';
import { readAll } from '../values/api';
import { Labels } from '../values/cells';
import { shortKeyName } from '../values/KeyName';
import { VersionValue } from '../values/Value';
import { VersionActions } from '../values/VersionActions';
import { formatLastRead, mayChange, secretCall, type SecretProps } from './api';
import { RollbackDialog } from './dialogs';

interface Version {
  VersionId: string;
  VersionStages?: string[];
  /** Is absent for a pending version that has no value yet. */
  KmsKeyIds?: string[];
  CreatedDate?: number;
  LastAccessedDate?: number;
  /** Is absent for other accounts, and for a version from before cluster version 14. */
  KmsdAuthor?: string;
}

type Row = Version & { position: number };

function keyOf(id: string) {
  return id === 'DefaultEncryptionKey' ? (
    'Default'
  ) : (
    <ResourceLink arn={id} text={`${shortKeyName(id).slice(0, 8)}…`} />
  );
}

const columns: TableProps.ColumnDefinition<Row>[] = [
  { header: 'Version', isRowHeader: true, minWidth: 200, cell: (row) => <span className="wrap">{row.VersionId}</span> },
  { header: 'Labels', minWidth: 150, cell: (row) => <Labels labels={row.VersionStages} /> },
  { header: 'Created', minWidth: 110, cell: (row) => <Time value={row.CreatedDate} relative /> },
  { header: 'Author', minWidth: 130, cell: (row) => <span className="wrap">{visible(row.KmsdAuthor ?? '–')}</span> },
  { header: 'Last read', minWidth: 130, cell: (row) => formatLastRead(row.LastAccessedDate) },
  { header: 'Keys', minWidth: 120, cell: ({ KmsKeyIds = [] }) => <Lines items={KmsKeyIds.map(keyOf)} /> },
];

function valueColumn(SecretId: string): TableProps.ColumnDefinition<Row> {
  const cell = ({ VersionId, KmsKeyIds }: Row) => {
    const call = secretCall('GetSecretValue', { SecretId, VersionId });
    return KmsKeyIds ? <VersionValue key={VersionId} call={call} version={VersionId} /> : 'None yet';
  };
  return { header: 'Value', minWidth: 130, cell };
}

function listCall(SecretId: string) {
  return { ...secretCall('ListSecretVersionIds', { SecretId, IncludeDeprecated: true }), member: 'Versions' };
}

export function VersionsTab({ secret, readable, reload }: SecretProps & { readable: boolean }) {
  const { client } = useSession();
  const versions = useLoad((signal) => readAll<Version>(client, listCall(secret.arn), signal), [client, secret]);
  const [dialog, open] = useModal(reload);
  const current = versions.data?.find(({ VersionStages }) => VersionStages?.includes('AWSCURRENT'))?.VersionId;
  const movable = mayChange(secret, 'UpdateSecretVersionStage');
  const read = (VersionId?: string) => secretCall('GetSecretValue', { SecretId: secret.arn, VersionId });
  const cell = ({ VersionId: id, KmsKeyIds }: Row) =>
    id !== current &&
    KmsKeyIds && (
      <VersionActions
        key={id}
        version={id}
        reads={readable ? [read(id), read()] : undefined}
        onMakeCurrent={
          movable
            ? () =>
                open((onClose) => <RollbackDialog secret={secret} version={id} current={current} onClose={onClose} />)
            : undefined
        }
      />
    );
  return (
    <SpaceBetween size="l">
      <Loaded state={versions} what="the versions">
        {(list) => (
          <ListTable<Row>
            noun="versions"
            header={
              <Header
                counter={`(${list.length})`}
                description="A rollback adds no version, so only the audit log names who did it."
              >
                Versions
              </Header>
            }
            items={list.map((version, position) => ({ ...version, position }))}
            columns={[
              ...columns,
              ...(readable ? [valueColumn(secret.arn)] : []),
              ...(readable || movable ? [{ header: 'Actions', cell }] : []),
            ]}
            searched={['VersionId', 'VersionStages', 'KmsdAuthor']}
            sortedBy="position"
            descending
            empty={<Empty title="No versions">The secret has no value yet.</Empty>}
          />
        )}
      </Loaded>
      <Commands calls={[listCall(secret.arn)]} />
      {dialog}
    </SpaceBetween>
  );
}
