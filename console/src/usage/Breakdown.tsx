import Header from '@cloudscape-design/components/header';
import type { TableProps } from '@cloudscape-design/components/table';
import { useMemo } from 'react';
import type { Usage } from '../api/admin.gen';
import { useSession } from '../session/context';
import { useMay } from '../session/useMay';
import { Empty } from '../ui/Empty';
import { formatCount } from '../ui/format';
import { ListTable } from '../ui/ListTable';
import { Loaded } from '../ui/Loaded';
import { ResourceLink } from '../ui/ResourceLink';
import { useLoad } from '../ui/useLoad';
import { numberColumn } from './columns';
import { formatAmount, loadKeyLines, maxKeyLines, totals } from './report';

type Row = ReturnType<typeof totals> & { id: string; name: string; region?: string };
type Column = TableProps.ColumnDefinition<Row>;

const amounts: Column[] = [
  numberColumn('Cost', ({ cost }) => formatAmount(cost), 'cost'),
  numberColumn('Key-months', ({ keyMonths }) => formatAmount(keyMonths), 'keyMonths'),
  numberColumn('Requests', ({ requests }) => formatCount(requests), 'requests'),
];

const empty = (
  <Empty title="No usage in this month">
    Choose another month. Keys and KMS requests appear here once there are any.
  </Empty>
);

function group(lines: Usage[], idOf: (line: Usage) => string) {
  const groups = new Map<string, Usage[]>();
  for (const line of lines) {
    const members = groups.get(idOf(line)) ?? [];
    members.push(line);
    groups.set(idOf(line), members);
  }
  return Array.from(groups, ([id, members]) => ({ id, ...totals(members) }));
}

interface Aliases {
  Aliases: { AliasName: string; TargetKeyId?: string }[];
  NextMarker?: string;
}

/** Returns an alias for each key ID of the selected Region, as far as the first thousand aliases go. */
function useAliases(): { names: Map<string | undefined, string>; partial: boolean } | undefined {
  const { client } = useSession();
  const allowed = useMay(['kms:ListAliases'])('kms:ListAliases');
  const load = useLoad(
    async (signal) => {
      const names = new Map<string | undefined, string>();
      let page: Aliases | undefined;
      for (let pages = 0; allowed && pages < 10 && (!page || page.NextMarker); pages++) {
        page = await client.kms<Aliases>('ListAliases', { Limit: 100, Marker: page?.NextMarker }, { signal });
        page.Aliases.forEach(({ TargetKeyId, AliasName }) => names.set(TargetKeyId, AliasName));
      }
      return { names, partial: Boolean(page?.NextMarker) };
    },
    [client, allowed],
  );
  return load.data;
}

export function ByKey({ month }: { month: string }) {
  const { client } = useSession();
  const lines = useLoad((signal) => loadKeyLines(client, month, signal), [client, month]);
  const tooMany = (
    <Empty title={`More than ${formatCount(maxKeyLines)} keys`}>
      To list their usage, run kmsd usage --csv --month {month}
    </Empty>
  );
  return (
    <Loaded state={lines} what="the usage by key">
      {(data) => (data ? <KeyTable lines={data} /> : tooMany)}
    </Loaded>
  );
}

function KeyTable({ lines }: { lines: Usage[] }) {
  const aliases = useAliases();
  const rows = useMemo(() => {
    const named = (arn: string) => aliases?.names.get(arn.split('/')[1]) ?? arn.split('/')[1] ?? arn;
    const keys = group(lines, ({ keyArn = '' }) => keyArn);
    return keys.map((row) => ({
      ...row,
      name: row.id ? named(row.id) : 'Secrets, parameters and requests without a key',
      region: row.id.split(':')[3],
    }));
  }, [lines, aliases]);
  const columns: Column[] = [
    {
      header: 'Key',
      sortingField: 'name',
      isRowHeader: true,
      minWidth: 160,
      cell: (row) => <ResourceLink arn={row.id} text={row.name} />,
    },
    ...amounts,
    { header: 'Region', sortingField: 'region', minWidth: 140, cell: ({ region }) => region ?? '–' },
  ];
  const shared = { items: rows, columns, empty, searched: ['id', 'name'] };
  const note = aliases?.partial && 'Only the first 1,000 aliases are shown and searched. Find other keys by their ID.';
  return (
    <ListTable {...shared} noun="keys" sortedBy="cost" descending header={<Header description={note}>By key</Header>} />
  );
}

export function ByAccount({ lines }: { lines: Usage[] }) {
  const rows = useMemo(
    () => group(lines, ({ accountId }) => accountId).map((row) => ({ ...row, name: row.id })),
    [lines],
  );
  const columns: Column[] = [
    { header: 'Account', sortingField: 'id', isRowHeader: true, cell: ({ id }) => id },
    ...amounts,
  ];
  const shared = { items: rows, columns, empty, searched: ['id'] };
  return <ListTable {...shared} noun="accounts" sortedBy="cost" descending header={<Header>By account</Header>} />;
}
