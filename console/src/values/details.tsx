import Alert from '@cloudscape-design/components/alert';
import Button from '@cloudscape-design/components/button';
import Container from '@cloudscape-design/components/container';
import CopyToClipboard from '@cloudscape-design/components/copy-to-clipboard';
import Header from '@cloudscape-design/components/header';
import KeyValuePairs, { type KeyValuePairsProps } from '@cloudscape-design/components/key-value-pairs';
import SpaceBetween from '@cloudscape-design/components/space-between';
import Tabs, { type TabsProps } from '@cloudscape-design/components/tabs';
import { isExplicitDeny } from '../api/errors';
import { TagsDialog, type Tagging } from '../keys/TagsDialog';
import { useSession } from '../session/context';
import { href, useQuery } from '../shell/router';
import { Empty } from '../ui/Empty';
import { ErrorAlert } from '../ui/ErrorAlert';
import type { Crumb } from '../ui/Page';
import { Table, type TableProps } from '../ui/Table';
import { useModal } from '../ui/useModal';
import type { Tag } from './api';
import { tagRows } from './fields';

// The parts that the page of a secret and the page of a parameter share.

export function NotFound({ noun, list }: { noun: string; list: Crumb }) {
  const { region } = useSession();
  return (
    <Empty title={`No such ${noun}`} action={<Button href={list.href}>Show all {noun}s</Button>}>
      There is no such {noun} in {region}. It may be in another Region, or it may have been deleted.
    </Empty>
  );
}

/** Stands in for the summary. Asking for a permission does not help against a Deny. */
export function Undescribed({ refusal, advice }: { refusal?: Error; advice: string }) {
  return refusal && isExplicitDeny(refusal) ? (
    <ErrorAlert error={refusal} what="the details" />
  ) : (
    <Alert>{advice}</Alert>
  );
}

export function Summary({ items, arn }: { items: KeyValuePairsProps.Item[]; arn: string }) {
  const copy = (
    <CopyToClipboard
      variant="inline"
      textToCopy={arn}
      copyButtonAriaLabel="Copy the ARN"
      copySuccessText="ARN copied"
      copyErrorText="The browser did not allow copying"
    />
  );
  return (
    <Container>
      <SpaceBetween size="m">
        <KeyValuePairs columns={4} minColumnWidth={140} items={items} />
        <KeyValuePairs items={[{ label: 'ARN', value: copy }]} />
      </SpaceBetween>
    </Container>
  );
}

export function EventsButton({ arn, region }: { arn: string; region?: string }) {
  return <Button href={href('/audit', { resource: arn, region })}>Audit events</Button>;
}

/** Keeps the selected tab in the URL. Only that tab is mounted, so leaving a tab drops the values that it shows. */
export function DetailTabs({ noun, tabs }: { noun: string; tabs: (TabsProps.Tab & { shown: boolean })[] }) {
  const [query, setQuery] = useQuery();
  const offered = tabs.filter(({ shown }) => shown);
  const active = offered.find(({ id }) => id === query.get('tab')) ?? offered[0];
  if (!active) return null;
  return (
    <Tabs
      ariaLabel={`Details of the ${noun}`}
      tabs={offered}
      activeTabId={active.id}
      onChange={({ detail }) => setQuery({ tab: detail.activeTabId })}
    />
  );
}

const tagColumns: TableProps.ColumnDefinition<Tag>[] = [
  { header: 'Name', isRowHeader: true, cell: ({ Key }) => <span className="wrap">{Key}</span> },
  { header: 'Value', cell: ({ Value }) => <span className="wrap">{Value || '–'}</span> },
];

export function TagTable({ tags = [], reload, ...tagging }: Tagging & { tags?: Tag[]; reload: () => void }) {
  const [dialog, open] = useModal(reload);
  const stored = tagRows(tags);
  const edit = (tagging.add ?? tagging.remove) && (
    <>
      <Button onClick={() => open((onClose) => <TagsDialog {...tagging} stored={stored} onClose={onClose} />)}>
        Edit tags
      </Button>
      {dialog}
    </>
  );
  return (
    <Table
      header={
        <Header counter={`(${tags.length})`} actions={edit}>
          Tags
        </Header>
      }
      ariaLabels={{ tableLabel: 'Tags' }}
      columnDefinitions={tagColumns}
      items={tags}
      empty={<Empty title="No tags">Policies can test tags.</Empty>}
    />
  );
}
