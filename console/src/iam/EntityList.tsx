import Button from '@cloudscape-design/components/button';
import SpaceBetween from '@cloudscape-design/components/space-between';
import type { TableProps } from '@cloudscape-design/components/table';
import { useSession } from '../session/context';
import { useMay } from '../session/useMay';
import { href } from '../shell/router';
import { awsCli } from '../ui/cli';
import { CliCommand } from '../ui/CliCommand';
import { Empty } from '../ui/Empty';
import { formatCount } from '../ui/format';
import { ListTable } from '../ui/ListTable';
import { Loaded } from '../ui/Loaded';
import { Page } from '../ui/Page';
import { RefreshButton } from '../ui/RefreshButton';
import { ResourceLink } from '../ui/ResourceLink';
import { Time } from '../ui/Time';
import { useLoad } from '../ui/useLoad';
import { listEntities, type Entity } from './api';

type Column = TableProps.ColumnDefinition<Entity>;

const name = (linked: boolean): Column => ({
  header: 'Name',
  sortingField: 'name',
  isRowHeader: true,
  minWidth: 180,
  cell: (entity) =>
    linked ? <ResourceLink arn={entity.arn} text={entity.name} /> : <span className="wrap">{entity.name}</span>,
});
const created: Column = {
  header: 'Created',
  sortingField: 'created',
  minWidth: 220,
  cell: (row) => <Time value={row.created} />,
};
const text = (header: string, field: 'arn' | 'description'): Column => ({
  header,
  sortingField: field,
  minWidth: 260,
  cell: (entity) => <span className="wrap">{entity[field] || '–'}</span>,
});

const kinds = {
  User: {
    description: 'People and programs that sign their calls with access keys.',
    columns: [text('ARN', 'arn'), created],
  },
  Role: {
    description: 'Sets of permissions that users, workloads and services assume for a limited time.',
    columns: [text('Description', 'description'), created],
  },
};

export function EntityList({ kind }: { kind: 'User' | 'Role' }) {
  const { client } = useSession();
  const entities = useLoad((signal) => listEntities(client, kind, signal), [client, kind]);
  const mayOpen = useMay([`iam:Get${kind}`])(`iam:Get${kind}`);
  const mayCreate = useMay(['iam:CreatePolicy'])('iam:CreatePolicy');
  const noun = kind.toLowerCase();
  return (
    <Page
      title={`${kind}s`}
      counter={entities.data && `(${formatCount(entities.data.length)})`}
      description={kinds[kind].description}
      actions={
        <SpaceBetween direction="horizontal" size="xs">
          <RefreshButton onClick={entities.reload} />
          {mayCreate && <Button href={href('/applications/create')}>Give an application access</Button>}
        </SpaceBetween>
      }
    >
      <Loaded state={entities} what={`the ${noun}s`}>
        {(items) => (
          <ListTable
            noun={`${noun}s`}
            items={items}
            columns={[name(mayOpen), ...kinds[kind].columns]}
            searched={['arn', 'description']}
            sortedBy="name"
            empty={<Empty title={`This account has no ${noun}s`}>Create one with aws iam create-{noun}.</Empty>}
          />
        )}
      </Loaded>
      <CliCommand command={awsCli('iam', `List${kind}s`, {})} />
    </Page>
  );
}
