import Container from '@cloudscape-design/components/container';
import Header from '@cloudscape-design/components/header';
import type { HeldShare } from '../api/admin.gen';
import { levelNames } from '../keys/shares/api';
import { readShares } from '../people/report';
import { useSession } from '../session/context';
import { formatCount } from '../ui/format';
import { ListTable } from '../ui/ListTable';
import { Loaded } from '../ui/Loaded';
import { ResourceLink } from '../ui/ResourceLink';
import type { TableProps } from '../ui/Table';
import { useLoad } from '../ui/useLoad';

const columns: TableProps.ColumnDefinition<HeldShare>[] = [
  {
    header: 'Key',
    sortingField: 'alias',
    isRowHeader: true,
    minWidth: 240,
    cell: ({ key, alias }) => <ResourceLink arn={key} text={alias} />,
  },
  { header: 'Region', cell: ({ key }) => key.split(':')[3] },
  { header: 'Access', cell: ({ level }) => levelNames[level] },
];

const unlisted = "shares of keys, which each key's page lists.";

function Shares({ shares, complete }: { shares: HeldShare[]; complete: boolean }) {
  if (shares.length === 0)
    return (
      <Container header={<Header>Shared keys</Header>}>
        {complete ? 'No key is shared with them directly.' : `Not listed: ${unlisted}`}
      </Container>
    );
  const header = (
    <Header
      counter={`(${formatCount(shares.length)}${complete ? '' : '+'})`}
      description={!complete && `Not listed: any other ${unlisted}`}
    >
      Shared keys
    </Header>
  );
  return (
    <ListTable
      noun="shared keys"
      header={header}
      items={shares}
      columns={columns}
      searched={['key', 'alias']}
      sortedBy="alias"
      empty={null}
    />
  );
}

/** Lists the keys that are shared with a user, role or team, given by its unique ID. */
export function SharedKeys({ identity }: { identity: string }) {
  const { client } = useSession();
  const found = useLoad((signal) => readShares(client, identity, signal), [client, identity]);
  return (
    <Loaded state={found} what="the shared keys">
      {(data) => <Shares {...data} />}
    </Loaded>
  );
}
