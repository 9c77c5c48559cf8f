import Container from '@cloudscape-design/components/container';
import Header from '@cloudscape-design/components/header';
import { Empty } from '../ui/Empty';
import { formatCount } from '../ui/format';
import { Table, type TableProps } from '../ui/Table';
import { numberColumn } from './columns';
import {
  formatAmount,
  monthlyClasses,
  requestClasses,
  sum,
  type MonthlyClass,
  type Report,
  type RequestClass,
} from './report';

interface Charge {
  item: string;
  quantity: string;
  price: string;
  cost: number;
}

const columns: TableProps.ColumnDefinition<Charge>[] = [
  { header: 'Item', isRowHeader: true, cell: ({ item }) => item },
  numberColumn('Cost', ({ cost }) => formatAmount(cost)),
  numberColumn('Quantity', ({ quantity }) => quantity),
  numberColumn('Price', ({ price }) => price),
];

function formatPrice(price: number): string {
  return price.toLocaleString('en-US', { minimumFractionDigits: 2, maximumFractionDigits: 6 });
}

/** Returns a charge for each class that was used. */
function chargesOf({ usage, prices }: Report): Charge[] {
  const monthly = (Object.keys(monthlyClasses) as MonthlyClass[]).flatMap((name) => {
    const months = sum(usage, (line) => line[`${name}s`]);
    const price = prices[name] ?? 0;
    const texts = { item: monthlyClasses[name], quantity: formatAmount(months), price: formatPrice(price) };
    return months > 0 ? [{ ...texts, cost: months * price }] : [];
  });
  const requests = (Object.keys(requestClasses) as RequestClass[]).flatMap((name) => {
    const count = sum(usage, (line) => line.requests[name]);
    const price = prices[name] ?? 0;
    const texts = { item: requestClasses[name], quantity: formatCount(count), price: `${formatPrice(price)} / 10,000` };
    return count > 0 ? [{ ...texts, cost: (count * price) / 10_000 }] : [];
  });
  return [...monthly, ...requests];
}

export function Charges({ report }: { report: Report }) {
  return (
    <Container fitHeight header={<Header>Charges</Header>}>
      <Table
        variant="embedded"
        ariaLabels={{ tableLabel: 'Charges' }}
        columnDefinitions={columns}
        items={chargesOf(report)}
        empty={<Empty title="No charges">Nothing was used in this month.</Empty>}
      />
    </Container>
  );
}
