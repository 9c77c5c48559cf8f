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
  /** The fields that the search looks in, or a function that returns an item's text. */
  searched: string[] | ((item: Item) => string);
  /** Is called when the user changes the search. */
  onSearch?: (text: string) => void;
  /** Says why the search may miss items. */
  caveat?: string;
  sortedBy: string;
  descending?: boolean;
  header?: ReactNode;
  empty: ReactNode;
}

const pageSize = 25;

/** A table of items that are all in memory, with search, sorting and pages. */
export function ListTable<Item>(props: Props<Item>) {
  const { noun, items, columns, searched, onSearch, caveat, sortedBy, descending, header, empty } = props;
  const list = useCollection(items, {
    filtering: Array.isArray(searched)
      ? { fields: searched }
      : { filteringFunction: (item, text) => searched(item).toLowerCase().includes(text.toLowerCase()) },
    sorting: { defaultState: { sortingColumn: { sortingField: sortedBy }, isDescending: descending } },
    pagination: { pageSize },
  });
  const matches = list.filteredItemsCount ?? 0;
  const clearSearch = () => {
    list.actions.setFiltering('');
    onSearch?.('');
  };
  const clear = <Button onClick={clearSearch}>Clear the search</Button>;
  return (
    <Table
      {...list.collectionProps}
      ariaLabels={{ tableLabel: noun }}
      header={header}
      items={list.items}
      columnDefinitions={columns}
      empty={items.length === 0 ? empty : <Empty title={caveat ?? `No ${noun} match`} action={clear} />}
      pagination={items.length > pageSize && <Pagination {...list.paginationProps} />}
      filter={
        items.length > 0 && (
          <TextFilter
            {...list.filterProps}
            filteringAriaLabel={`Search ${noun}`}
            filteringPlaceholder={`Search ${noun}`}
            countText={caveat ?? `${formatCount(matches)} ${matches === 1 ? 'match' : 'matches'}`}
            onDelayedChange={({ detail }) => onSearch?.(detail.filteringText)}
          />
        )
      }
    />
  );
}
