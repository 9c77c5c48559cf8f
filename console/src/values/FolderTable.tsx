import Box from '@cloudscape-design/components/box';
import Icon from '@cloudscape-design/components/icon';
import Link from '@cloudscape-design/components/link';
import Pagination from '@cloudscape-design/components/pagination';
import { counted } from '../policy/words';
import { useQuery } from '../shell/router';
import { Table, type TableProps } from '../ui/Table';
import type { Folder } from './folders';
import type { Named } from './useCatalog';

interface Props<Item> extends Pick<TableProps, 'empty' | 'loading' | 'header'> {
  title: string;
  noun: string;
  rows: (Folder | Item)[];
  columns: TableProps.ColumnDefinition<Item>[];
  folderHref: (prefix: string) => string;
}

const pageSize = 25;

/** A table of folders and of secrets or parameters. Its page is kept in the URL. */
export function FolderTable<Item extends Named>({ title, noun, rows, columns, folderHref, ...table }: Props<Item>) {
  const [query, setQuery] = useQuery();
  const pages = Math.ceil(rows.length / pageSize);
  const page = Math.max(Math.min(Number.parseInt(query.get('page') ?? '', 10) || 1, pages), 1);
  const folder = ({ prefix, count }: Folder) => (
    <span className="wrap">
      <Icon name="folder" /> <Link href={folderHref(prefix)}>{prefix}</Link>{' '}
      <Box variant="small">{counted(count, noun)}</Box>
    </span>
  );
  const definitions = columns.map((column) => ({
    header: column.header,
    minWidth: column.minWidth,
    isRowHeader: column.isRowHeader,
    cell: (row: Folder | Item) => ('ARN' in row ? column.cell(row) : column.isRowHeader && folder(row)),
  }));
  const pagination = (
    <Box float="right">
      <Pagination
        currentPageIndex={page}
        pagesCount={pages}
        onChange={({ detail }) => setQuery({ page: String(detail.currentPageIndex) })}
      />
    </Box>
  );
  return (
    <Table
      {...table}
      ariaLabels={{ tableLabel: title }}
      columnDefinitions={definitions}
      items={rows.slice((page - 1) * pageSize, page * pageSize)}
      loadingText={`Loading ${noun}s`}
      renderAriaLive={() => `${counted(rows.length, 'row')}, page ${page}`}
      footer={pages > 1 && <div style={{ display: 'flow-root' }}>{pagination}</div>}
    />
  );
}
