import Header from '@cloudscape-design/components/header';
import Table, { type TableProps } from '@cloudscape-design/components/table';
import { formatCount } from '../ui/format';
import { numberColumn } from './columns';
import { formatAmount, requestClasses, sum, totals, type Report, type RequestClass } from './report';

interface Charge {
  item: string;
  quantity: string;
  price: string;
  cost: number;
}

const columns: TableProps.ColumnDefinition<Charge>[] = [
  { header: 'Item', isRowHeader: true, cell: ({ item }) => item },
  numberColumn('Quantity', ({ quantity }) => quantity),
  numberColumn('Price', ({ price }) => price),
  numberColumn('Cost', ({ cost }) => formatAmount(cost)),
];

function chargesOf({ usage, prices }: Report): Charge[] {
  const { keyMonths } = totals(usage);
  const price = (amount: number) =>
    amount.toLocaleString('en-US', { minimumFractionDigits: 2, maximumFractionDigits: 6 });
  const requests = (Object.keys(requestClasses) as RequestClass[]).map((name) => {
    const count = sum(usage, (line) => line.requests[name]);
    const cost = (count * prices[name]) / 10_000;
    return { item: requestClasses[name], quantity: formatCount(count), price: `${price(prices[name])} / 10,000`, cost };
  });
  const keys = { quantity: formatAmount(keyMonths), price: price(prices.keyMonth), cost: keyMonths * prices.keyMonth };
  return [{ item: 'Key-months', ...keys }, ...requests];
}

export function Charges({ report }: { report: Report }) {
  return (
    <Table
      header={<Header>Charges</Header>}
      ariaLabels={{ tableLabel: 'Charges' }}
      columnDefinitions={columns}
      items={chargesOf(report)}
    />
  );
}
