import Alert, { type AlertProps } from '@cloudscape-design/components/alert';
import Button from '@cloudscape-design/components/button';
import Header from '@cloudscape-design/components/header';
import SpaceBetween from '@cloudscape-design/components/space-between';
import type { KMIPCertificate, KMIPClient } from '../api/admin.gen';
import { useSession } from '../session/context';
import { useMay } from '../session/useMay';
import { href, type PageProps } from '../shell/router';
import { Empty } from '../ui/Empty';
import { formatDate } from '../ui/format';
import { Loaded } from '../ui/Loaded';
import { Page } from '../ui/Page';
import { RefreshButton } from '../ui/RefreshButton';
import { Table, type TableProps } from '../ui/Table';
import { Time } from '../ui/Time';
import { useLoad } from '../ui/useLoad';
import { Summary } from '../values/details';
import { ClientStatus, FullKey, GroupLink, RoleLink } from './cells';
import { ClientCommands } from './ClientCommands';
import { certificateStatus, clientsCrumb, clientStatus, listClients, type Status } from './clients';

const notices: Partial<Record<Status, AlertProps>> = {
  expiring: {
    type: 'warning',
    header: 'A certificate expires within 30 days',
    children: 'A database that cannot get its key does not start. Renew the certificate with the command below.',
  },
  oneExpired: {
    type: 'warning',
    header: 'One of the two certificates has expired',
    children: 'The client gets no keys if it uses that key pair. Install the valid one, and revoke the other.',
  },
  expired: {
    type: 'error',
    header: 'The certificate has expired',
    children: 'The client gets no keys. Renew the certificate with the command below.',
  },
  noRole: {
    type: 'error',
    header: 'The role was deleted',
    children: 'The client gets no keys, even if a new role has the same name. Revoke it and create it again.',
  },
};

const certificateColumns: TableProps.ColumnDefinition<KMIPCertificate>[] = [
  {
    header: 'Fingerprint of the public key',
    isRowHeader: true,
    minWidth: 240,
    cell: ({ fingerprint }) => <span className="wrap">{fingerprint}</span>,
  },
  { header: 'Status', minWidth: 150, cell: (certificate) => <ClientStatus status={certificateStatus(certificate)} /> },
  { header: 'Issued', minWidth: 130, cell: ({ issued }) => formatDate(issued) },
  { header: 'Expiry', minWidth: 220, cell: ({ expires }) => <Time value={expires} /> },
];

function Details({ client }: { client: KMIPClient }) {
  const status = clientStatus(client);
  const notice = notices[status];
  const items = [
    { label: 'Status', value: <ClientStatus status={status} /> },
    { label: 'Role', value: <RoleLink role={client.role} /> },
    { label: 'Group of objects', value: <GroupLink group={client.group} /> },
    { label: 'KMS key', value: <FullKey arn={client.key} region={client.region} /> },
    { label: 'Product', value: <span className="wrap">{client.product ?? '–'}</span> },
    { label: 'Region', value: client.region },
    { label: 'Created', value: formatDate(client.created) },
  ];
  return (
    <SpaceBetween size="l">
      {notice && <Alert {...notice} />}
      <Summary items={items} arn={client.arn} />
      <Table
        header={<Header>Certificates</Header>}
        ariaLabels={{ tableLabel: 'Certificates' }}
        columnDefinitions={certificateColumns}
        items={client.certificates ?? []}
      />
      <ClientCommands client={client} />
    </SpaceBetween>
  );
}

const notFound = (
  <Empty title="No such client" action={<Button href={clientsCrumb.href}>Show all clients</Button>}>
    This account has no KMIP client with this name. It may have been revoked.
  </Empty>
);

export default function ClientPage({ params: { name = '' } }: PageProps) {
  const { client } = useSession();
  const audited = useMay(['cloudtrail:LookupEvents'])('cloudtrail:LookupEvents');
  const clients = useLoad((signal) => listClients(client, signal), [client]);
  const found = clients.data?.find((each) => each.name === name);
  const actions = (
    <SpaceBetween direction="horizontal" size="xs">
      <RefreshButton onClick={clients.reload} />
      {/* A client's name is the session name of its calls. */}
      {found && audited && <Button href={href('/audit', { user: name, region: found.region })}>Audit events</Button>}
    </SpaceBetween>
  );
  return (
    <Page title={name} parents={[clientsCrumb]} actions={actions}>
      <Loaded state={clients} what="the KMIP client">
        {() => (found ? <Details client={found} /> : notFound)}
      </Loaded>
    </Page>
  );
}
