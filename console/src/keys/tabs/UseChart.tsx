import BarChart from '@cloudscape-design/components/bar-chart';
import { useCollection } from '@cloudscape-design/collection-hooks';
import Pagination from '@cloudscape-design/components/pagination';
import type { ActivityBucket, GetKeyActivityResponse } from '../../api/admin.gen';
import { formatCount } from '../../ui/format';
import { Table, type TableProps } from '../../ui/Table';
import { allBuckets, failures, successes } from '../activity';
import '../keys.css';

interface Series {
  title: string;
  color: string;
  count: (bucket: Pick<ActivityBucket, 'operations'>) => number;
}

/** Red is kept for failed calls. */
const palette = [1, 2, 3, 4].map((number) => `var(--key-chart-${number})`);
const otherColor = 'var(--key-chart-other)';
const dayFormat = new Intl.DateTimeFormat('en-US', { month: 'short', day: 'numeric', timeZone: 'UTC' });
const hourFormat = new Intl.DateTimeFormat('en-US', {
  weekday: 'short',
  hour: '2-digit',
  minute: '2-digit',
  hourCycle: 'h23',
});
const compactFormat = new Intl.NumberFormat('en-US', { notation: 'compact' });

const axisOf = ({ interval }: GetKeyActivityResponse) =>
  interval === 'hour' ? { title: 'Hour', format: hourFormat } : { title: 'Day (UTC)', format: dayFormat };

/** Returns a series for each of the most frequent operations, one for the others, and one for failed calls. */
function seriesOf({ operations }: GetKeyActivityResponse): Series[] {
  const named = (operations ?? [])
    .filter((count) => successes([count]) > 0)
    .slice(0, palette.length)
    .map(({ operation }) => operation);
  const series = named.map((title, index): Series => ({
    title,
    color: palette[index] ?? otherColor,
    count: (bucket) => successes(bucket.operations?.filter(({ operation }) => operation === title)),
  }));
  const rest: Series[] = [
    {
      title: 'Other operations',
      color: otherColor,
      count: (bucket) => successes(bucket.operations?.filter(({ operation }) => !named.includes(operation))),
    },
    { title: 'Failed calls', color: 'var(--key-chart-failed)', count: (bucket) => failures(bucket.operations) },
  ];
  return [...series, ...rest.filter(({ count }) => count({ operations }) > 0)];
}

export function UseChart({ activity }: { activity: GetKeyActivityResponse }) {
  const buckets = allBuckets(activity);
  const { title, format } = axisOf(activity);
  return (
    <BarChart
      ariaLabel="Calls over time"
      stackedBars
      hideFilter
      height={200}
      xScaleType="categorical"
      xTitle={title}
      xDomain={buckets.map(({ start }) => start)}
      xTickFormatter={(start) => format.format(new Date(start))}
      yTickFormatter={(count) => (Number.isInteger(count) ? compactFormat.format(count) : '')}
      series={seriesOf(activity).map((series) => ({
        type: 'bar',
        title: series.title,
        color: series.color,
        valueFormatter: formatCount,
        data: buckets.map((bucket) => ({ x: bucket.start, y: series.count(bucket) })),
      }))}
    />
  );
}

/** Shows the chart's numbers, the newest first. */
export function UseTable({ activity }: { activity: GetKeyActivityResponse }) {
  const { items, paginationProps } = useCollection(allBuckets(activity).toReversed(), { pagination: { pageSize: 10 } });
  const { title, format } = axisOf(activity);
  const columns: TableProps.ColumnDefinition<ActivityBucket>[] = [
    { header: title, isRowHeader: true, cell: ({ start }) => format.format(new Date(start)) },
    ...seriesOf(activity).map((series) => ({
      header: series.title,
      cell: (bucket: ActivityBucket) => formatCount(series.count(bucket)),
    })),
  ];
  return (
    <Table
      variant="embedded"
      ariaLabels={{ tableLabel: 'Calls over time' }}
      columnDefinitions={columns}
      items={items}
      footer={paginationProps.pagesCount > 1 && <Pagination {...paginationProps} />}
    />
  );
}
