import Container from '@cloudscape-design/components/container';
import Header from '@cloudscape-design/components/header';
import KeyValuePairs from '@cloudscape-design/components/key-value-pairs';
import Select from '@cloudscape-design/components/select';
import SpaceBetween from '@cloudscape-design/components/space-between';
import type { Usage } from '../api/admin.gen';
import { useSession } from '../session/context';
import { useQuery } from '../shell/router';
import { kmsdCli } from '../ui/cli';
import { CliCommand } from '../ui/CliCommand';
import { Figure } from '../ui/Figure';
import { formatCount } from '../ui/format';
import { Loaded } from '../ui/Loaded';
import { MissingAlert } from '../ui/MissingAlert';
import { Page } from '../ui/Page';
import { useLoad } from '../ui/useLoad';
import { ByAccount, ByKey } from './Breakdown';
import { Charges } from './Charges';
import { formatAmount, formatMonth, loadReport, recentMonths, totals } from './report';
import { Trend } from './Trend';

/** Nodes keep the totals for two years. */
const keptMonths = 24;

function Summary({ lines, heading }: { lines: Usage[]; heading: string }) {
  const { cost, keyMonths, requests } = totals(lines);
  const items = [
    { label: 'Cost', value: <Figure value={formatAmount(cost)}>In the currency of the cluster&apos;s prices</Figure> },
    {
      label: 'Key-months',
      value: <Figure value={formatAmount(keyMonths)}>Charged to the key&apos;s owner, by the hour</Figure>,
    },
    { label: 'Requests', value: <Figure value={formatCount(requests)}>Charged to the calling account</Figure> },
  ];
  return (
    <Container header={<Header>{heading}</Header>}>
      <KeyValuePairs columns={3} minColumnWidth={180} items={items} />
    </Container>
  );
}

export function Usage({ allAccounts }: { allAccounts: boolean }) {
  const { client } = useSession();
  const [query, setQuery] = useQuery();
  const months = recentMonths(keptMonths);
  const month = months.find((each) => each === query.get('month')) ?? months[0] ?? '';
  const report = useLoad((signal) => loadReport(client, allAccounts, month, signal), [client, allAccounts, month]);

  const option = (value: string) => ({ value, label: formatMonth(value) });
  const selector = (
    <Select
      inlineLabelText="Month"
      options={months.map(option)}
      selectedOption={option(month)}
      onChange={({ detail }) => setQuery({ month: detail.selectedOption.value })}
    />
  );
  return (
    <Page
      title={allAccounts ? 'Usage and cost of all accounts' : 'Usage and cost'}
      description="Keys, secrets, parameters and requests in all Regions. Months are in UTC."
      actions={selector}
    >
      <Loaded state={report} what="the usage">
        {(data) => (
          <SpaceBetween size="l">
            {data.missing && <MissingAlert missing={data.missing} header="Some requests are not counted" />}
            <Summary lines={data.usage} heading={formatMonth(month) + (month === months[0] ? ' so far' : '')} />
            <div className="halves">
              <Charges report={data} />
              <Trend allAccounts={allAccounts} manyKeys={Boolean(data.nextMarker)} />
            </div>
            {allAccounts ? <ByAccount lines={data.usage} /> : <ByKey month={month} />}
          </SpaceBetween>
        )}
      </Loaded>
      {allAccounts && <CliCommand command={kmsdCli(['usage'], { month })} />}
    </Page>
  );
}
