import BarChart from '@cloudscape-design/components/bar-chart';
import Button from '@cloudscape-design/components/button';
import Container from '@cloudscape-design/components/container';
import Header from '@cloudscape-design/components/header';
import { useState } from 'react';
import { useSession } from '../session/context';
import { Empty } from '../ui/Empty';
import { Loaded } from '../ui/Loaded';
import { useLoad } from '../ui/useLoad';
import { formatAmount, formatMonth, loadReport, recentMonths, totals } from './report';

/** Each month costs the node time for every key, so with many keys the chart waits for a click. */
export function Trend({ allAccounts, manyKeys }: { allAccounts: boolean; manyKeys: boolean }) {
  const [shown, setShown] = useState(!manyKeys);
  return (
    <Container fitHeight header={<Header>Cost by month</Header>}>
      {shown ? (
        <Chart allAccounts={allAccounts} />
      ) : (
        <Empty title="Not loaded" action={<Button onClick={() => setShown(true)}>Load six months</Button>}>
          With this many keys, each month takes several seconds.
        </Empty>
      )}
    </Container>
  );
}

function Chart({ allAccounts }: { allAccounts: boolean }) {
  const { client } = useSession();
  const costs = useLoad(
    async (signal) => {
      const points = [];
      for (const month of recentMonths(6).reverse()) {
        const { usage } = await loadReport(client, allAccounts, month, signal);
        points.push({ x: formatMonth(month, 'short'), y: totals(usage).cost });
      }
      return points;
    },
    [client, allAccounts],
  );
  return (
    <Loaded state={costs} what="the last months">
      {(data) => (
        <BarChart
          ariaLabel="Cost of the last six months"
          series={
            data.some(({ y }) => y > 0) ? [{ type: 'bar', title: 'Cost', data, valueFormatter: formatAmount }] : []
          }
          xScaleType="categorical"
          yTickFormatter={(cost) => cost.toLocaleString('en-US', { maximumSignificantDigits: 4 })}
          height={210}
          hideFilter
          hideLegend
          empty={<Empty title="No cost in the last six months">Keys, secrets and requests are charged.</Empty>}
        />
      )}
    </Loaded>
  );
}
