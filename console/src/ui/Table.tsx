import BaseTable, { type TableProps } from '@cloudscape-design/components/table';

export type { TableProps };

const defaultWidth = 120;
/** A longer word is broken, so that it cannot push other columns out of view. */
const longestWord = 320;

/**
 * A table whose columns share the available width in proportion to their minWidth. Only in a small window is
 * minWidth a minimum, and the table then scrolls sideways: see .table in styles.css.
 */
export function Table<Item>({ columnDefinitions, ...props }: Omit<TableProps<Item>, 'wrapLines'>) {
  const columns = columnDefinitions.map((column) => ({
    width: column.minWidth ?? defaultWidth,
    maxWidth: longestWord,
    ...column,
  }));
  return (
    <div className="table">
      <BaseTable {...props} wrapLines columnDefinitions={columns} />
    </div>
  );
}
