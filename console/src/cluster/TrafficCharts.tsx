import Container from '@cloudscape-design/components/container';
import Header from '@cloudscape-design/components/header';
import LineChart from '@cloudscape-design/components/line-chart';
import SegmentedControl from '@cloudscape-design/components/segmented-control';
import { useState } from 'react';
import type { GetTrafficResponse, TrafficMinute } from '../api/admin.gen';
import { serverNow } from '../api/clock';
import { Empty } from '../ui/Empty';
import { byName, nameOf } from './status';

interface Measure {
  text: string;
  unit: string;
  of: (minute: TrafficMinute) => number | undefined;
}

type Measures = [Measure, ...Measure[]];

const rates: Measures = [
  { text: 'All', unit: 'Requests per second', of: ({ requests }) => requests / 60 },
  { text: 'Server errors', unit: 'Server errors per second', of: ({ errors }) => errors / 60 },
];

const latencies: Measures = [
  { text: 'p99', unit: 'Milliseconds, 99th percentile', of: ({ p99Milliseconds }) => p99Milliseconds },
  { text: 'Median', unit: 'Milliseconds, median', of: ({ p50Milliseconds }) => p50Milliseconds },
];

const formatValue = (value: number) => value.toLocaleString('en-US', { maximumSignificantDigits: 3 });
const formatClock = (time: Date) => time.toLocaleTimeString('en-US', { timeStyle: 'short', hourCycle: 'h23' });

function seriesOf({ nodes }: GetTrafficResponse, { of }: Measure) {
  const series = byName(nodes ?? []).map((node) => {
    const data = (node.minutes ?? []).flatMap((minute) => {
      const y = of(minute);
      return y === undefined ? [] : [{ x: new Date(minute.start), y }];
    });
    return { type: 'line' as const, title: nameOf(node), data, valueFormatter: formatValue };
  });
  return series.some(({ data }) => data.length > 1) ? series : []; // a line needs two points
}

function Chart({ title, traffic, measures }: { title: string; traffic: GetTrafficResponse; measures: Measures }) {
  const [measure, setMeasure] = useState(measures[0]);
  const series = seriesOf(traffic, measure);
  const highest = Math.max(0, ...series.flatMap(({ data }) => data.map(({ y }) => y)));
  const now = Math.floor(serverNow() / 60_000) * 60_000;
  const control = (
    <SegmentedControl
      label="Show"
      options={measures.map(({ text }) => ({ id: text, text }))}
      selectedId={measure.text}
      onChange={({ detail }) => setMeasure(measures.find(({ text }) => text === detail.selectedId) ?? measure)}
    />
  );
  return (
    <Container fitHeight header={<Header actions={control}>{title}</Header>}>
      <LineChart
        ariaLabel={`${title} of each node in the last hour`}
        series={series}
        xScaleType="time"
        xDomain={[new Date(now - 3600_000), new Date(now)]}
        yDomain={[0, highest * 1.1 || 1]}
        xTickFormatter={formatClock}
        yTickFormatter={formatValue}
        yTitle={measure.unit}
        height={180}
        hideFilter
        empty={
          <Empty title="Not enough data yet">The chart begins after a node has served requests for two minutes.</Empty>
        }
      />
    </Container>
  );
}

export function TrafficCharts({ traffic }: { traffic: GetTrafficResponse }) {
  return (
    <div className="halves">
      <Chart title="Request rate" traffic={traffic} measures={rates} />
      <Chart title="Latency" traffic={traffic} measures={latencies} />
    </div>
  );
}
