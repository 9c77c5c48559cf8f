import { useCollection } from '@cloudscape-design/collection-hooks';
import Button from '@cloudscape-design/components/button';
import Pagination from '@cloudscape-design/components/pagination';
import TextFilter from '@cloudscape-design/components/text-filter';
import type { ReactNode } from 'react';
import { Empty } from './Empty';
import { formatCount } from './format';
import { Table, type TableProps } from './Table';

interface Props<Item> {
  /** The plural, in lowercase. */
  noun: string;
  items: Item[];
  columns: TableProps.ColumnDefinition<Item>[];
  /** The fields that the search looks in. */
  searched: string[];
  sortedBy: string;
  descending?: boolean;
  header?: ReactNode;
  empty: ReactNode;
}

const pageSize = 25;

/** A table of items that are all in memory, with search, sorting and pages. */
export function ListTable<Item>({ noun, items, columns, searched, sortedBy, descending, header, empty }: Props<Item>) {
  const list = useCollection(items, {
    filtering: { fields: searched },
    sorting: { defaultState: { sortingColumn: { sortingField: sortedBy }, isDescending: descending } },
    pagination: { pageSize },
  });
  const matches = list.filteredItemsCount ?? 0;
  const clear = <Button onClick={() => list.actions.setFiltering('')}>Clear the search</Button>;
  return (
    <Table
      {...list.collectionProps}
      ariaLabels={{ tableLabel: noun }}
      header={header}
      items={list.items}
      columnDefinitions={columns}
      empty={items.length === 0 ? empty : <Empty title={`No ${noun} match`} action={clear} />}
      pagination={items.length > pageSize && <Pagination {...list.paginationProps} />}
      filter={
        items.length > 0 && (
          <TextFilter
            {...list.filterProps}
            filteringAriaLabel={`Search ${noun}`}
            filteringPlaceholder={`Search ${noun}`}
            countText={`${formatCount(matches)} ${matches === 1 ? 'match' : 'matches'}`}
          />
        )
      }
    />
  );
}
