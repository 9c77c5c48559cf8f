import Alert from '@cloudscape-design/components/alert';
import Button from '@cloudscape-design/components/button';
import Container from '@cloudscape-design/components/container';
import Header from '@cloudscape-design/components/header';
import SegmentedControl from '@cloudscape-design/components/segmented-control';
import SpaceBetween from '@cloudscape-design/components/space-between';
import Toggle from '@cloudscape-design/components/toggle';
import { useState } from 'react';
import type { GetKeyActivityResponse } from '../../api/admin.gen';
import { serverNow } from '../../api/clock';
import { PeriodControl, recentDays } from '../../policy/PeriodControl';
import { counted } from '../../policy/words';
import { href } from '../../shell/router';
import { Empty } from '../../ui/Empty';
import { formatCount } from '../../ui/format';
import { Loaded } from '../../ui/Loaded';
import { failures, gaps, onlyCryptographic, successes } from '../activity';
import { CallerTable } from '../CallerTable';
import { useActivity } from '../useActivity';
import type { KeyProps } from '../useKey';
import { UseChart, UseTable } from './UseChart';

const views = [
  { id: 'chart', text: 'Chart' },
  { id: 'table', text: 'Table' },
];

function summary({ operations }: GetKeyActivityResponse): string {
  const failed = failures(operations);
  const calls = counted(successes(operations), 'successful call');
  return failed > 0 ? `${calls}, and ${formatCount(failed)} that failed` : calls;
}

function Calls({ activity, view }: { activity: GetKeyActivityResponse; view: string }) {
  const caveats = gaps(activity);
  const none = caveats.length > 0 ? 'No use in the records that could be searched' : 'No use in this period';
  const Numbers = view === 'chart' ? UseChart : UseTable;
  return (
    <SpaceBetween size="s">
      {caveats.length > 0 && <Alert>{caveats.join(' ')}</Alert>}
      {activity.operations?.length ? (
        <Numbers activity={activity} />
      ) : (
        <Empty title={none}>Choose a longer period, or include management calls.</Empty>
      )}
    </SpaceBetween>
  );
}

export function UseTab({ subject: { metadata } }: KeyProps) {
  const isNew = serverNow() / 1000 - metadata.CreationDate < 86_400;
  const [days, setDays] = useState(isNew ? 1 : recentDays);
  const [view, setView] = useState('chart');
  const [management, setManagement] = useState(false);
  const state = useActivity(metadata.Arn, days);
  const activity = state.data && (management ? state.data : onlyCryptographic(state.data));
  const callers = activity?.callers ?? [];
  const controls = (
    <SpaceBetween direction="horizontal" size="xs">
      <PeriodControl days={days} onChange={setDays} />
      <SegmentedControl
        label="View"
        options={views}
        selectedId={view}
        onChange={({ detail }) => setView(detail.selectedId)}
      />
    </SpaceBetween>
  );
  const toggle = (
    <Toggle checked={management} onChange={({ detail }) => setManagement(detail.checked)}>
      Include management calls, such as DescribeKey
    </Toggle>
  );
  const audit = <Button href={href('/audit', { key: metadata.KeyId })}>View audit events</Button>;
  return (
    <SpaceBetween size="l">
      <Container
        footer={toggle}
        header={
          <Header actions={controls} description={activity ? summary(activity) : 'From the audit log'}>
            Use over time
          </Header>
        }
      >
        <Loaded state={{ ...state, data: activity }} what="the key's use">
          {(shown) => <Calls activity={shown} view={view} />}
        </Loaded>
      </Container>
      {callers.length > 0 && (
        <CallerTable
          header={
            <Header counter={`(${formatCount(callers.length)}${activity?.moreCallers ? '+' : ''})`} actions={audit}>
              Callers
            </Header>
          }
          callers={callers}
          pageSize={10}
          cryptographic={!management}
        />
      )}
    </SpaceBetween>
  );
}
