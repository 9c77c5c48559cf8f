import BarChart from '@cloudscape-design/components/bar-chart';
import Container from '@cloudscape-design/components/container';
import Header from '@cloudscape-design/components/header';
import { useSession } from '../session/context';
import { Empty } from '../ui/Empty';
import { Loaded } from '../ui/Loaded';
import { useLoad } from '../ui/useLoad';
import { formatAmount, formatMonth, loadReport, recentMonths, totals } from './report';

export function Trend({ allAccounts }: { allAccounts: boolean }) {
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
    <Container fitHeight header={<Header>Cost by month</Header>}>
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
    </Container>
  );
}
