import type { TableProps } from '@cloudscape-design/components/table';

export function numberColumn<Row>(header: string, text: (row: Row) => string, sortingField?: string) {
  const column: TableProps.ColumnDefinition<Row> = {
    header: <span className="number">{header}</span>,
    cell: (row) => <span className="number">{text(row)}</span>,
    sortingField,
  };
  return column;
}
