import Alert from '@cloudscape-design/components/alert';
import type { TableProps } from '@cloudscape-design/components/table';
import type { KMIPClient } from '../api/admin.gen';
import { counted } from '../policy/words';
import { useSession } from '../session/context';
import { kmsdCli } from '../ui/cli';
import { CliCommand } from '../ui/CliCommand';
import { Empty } from '../ui/Empty';
import { formatCount } from '../ui/format';
import { ListTable } from '../ui/ListTable';
import { Loaded } from '../ui/Loaded';
import { Page } from '../ui/Page';
import { RefreshButton } from '../ui/RefreshButton';
import { Time } from '../ui/Time';
import { useLoad } from '../ui/useLoad';
import { NameCell } from '../values/cells';
import { ClientStatus, GroupLink, KeyLink, RoleLink } from './cells';
import { clientHref, clientsCrumb, clientStatus, firstExpiry, listClients, type Status } from './clients';

interface Row extends KMIPClient {
  status: Status;
  expires?: string;
}

const columns: TableProps.ColumnDefinition<Row>[] = [
  {
    header: 'Name',
    sortingField: 'name',
    isRowHeader: true,
    minWidth: 170,
    cell: ({ name, product }) => <NameCell name={name} href={clientHref(name)} description={product} />,
  },
  { header: 'Status', sortingField: 'status', minWidth: 150, cell: ({ status }) => <ClientStatus status={status} /> },
  {
    header: 'Expiry',
    sortingField: 'expires',
    minWidth: 130,
    cell: ({ expires }) => <Time value={expires} relative />,
  },
  { header: 'Role', minWidth: 150, cell: ({ role }) => <RoleLink role={role} /> },
  { header: 'Group', sortingField: 'group', minWidth: 140, cell: ({ group }) => <GroupLink group={group} /> },
  { header: 'Region', sortingField: 'region', minWidth: 120, cell: ({ region }) => region },
  { header: 'KMS key', minWidth: 150, cell: ({ key }) => <KeyLink arn={key} /> },
];

function toRow(client: KMIPClient): Row {
  return { ...client, status: clientStatus(client), expires: firstExpiry(client) };
}

export default function ClientListPage() {
  const { client } = useSession();
  const clients = useLoad(async (signal) => (await listClients(client, signal)).map(toRow), [client]);
  const atRisk = clients.data?.filter(({ status }) => status !== 'valid').length ?? 0;
  return (
    <Page
      title={clientsCrumb.text}
      counter={clients.data && `(${formatCount(clients.data.length)})`}
      description="The databases, storage systems and hypervisors that may fetch keys, in all Regions. Revoked clients are not listed."
      actions={<RefreshButton onClick={clients.reload} />}
    >
      {atRisk > 0 && (
        <Alert type="warning" header={`${counted(atRisk, 'client needs', 'clients need')} attention`}>
          A client gets no keys without a valid certificate and a role. Its page shows the command that fixes it.
        </Alert>
      )}
      <Loaded state={clients} what="the KMIP clients">
        {(rows) => (
          <ListTable
            noun="clients"
            items={rows}
            columns={columns}
            searched={['name', 'product', 'role', 'group', 'region', 'key']}
            sortedBy="expires"
            empty={<Empty title="This account has no KMIP clients">Create one with kmsd kmip client create.</Empty>}
          />
        )}
      </Loaded>
      <CliCommand command={kmsdCli(['kmip', 'client', 'list'])} />
    </Page>
  );
}
