import { useCollection } from '@cloudscape-design/collection-hooks';
import Pagination from '@cloudscape-design/components/pagination';
import TextFilter from '@cloudscape-design/components/text-filter';
import type { KeyboardEvent } from 'react';
import { Empty } from './Empty';
import { formatCount } from './format';

interface Options<Item> {
  /** The plural, in lowercase. */
  noun: string;
  pageSize: number;
  /** Returns the text that the search looks in. */
  textOf: (item: Item) => string;
}

/** In a dialog, Enter in the search field would otherwise confirm the action, such as disabling a key. */
function ignoreEnter(event: KeyboardEvent) {
  if (event.key === 'Enter' && event.target instanceof HTMLInputElement) event.preventDefault();
}

/** Returns the props of a table that is usually short. It gets a search and pages when it needs more than one page. */
export function useLongList<Item>(all: Item[], { noun, pageSize, textOf }: Options<Item>) {
  const long = all.length > pageSize;
  const matches = (item: Item, text: string) => !long || textOf(item).toLowerCase().includes(text.trim().toLowerCase());
  const list = useCollection(all, { filtering: { filteringFunction: matches }, pagination: { pageSize } });
  if (!long) return { items: all };
  const count = list.filteredItemsCount ?? 0;
  return {
    items: list.items,
    empty: <Empty title={`No ${noun} match`}>Change or clear the search.</Empty>,
    pagination: <Pagination {...list.paginationProps} />,
    filter: (
      <div onKeyDown={ignoreEnter}>
        <TextFilter
          {...list.filterProps}
          filteringAriaLabel={`Search ${noun}`}
          filteringPlaceholder={`Search ${noun}`}
          countText={`${formatCount(count)} ${count === 1 ? 'match' : 'matches'}`}
        />
      </div>
    ),
  };
}
