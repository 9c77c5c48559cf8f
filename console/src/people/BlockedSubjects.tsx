import Button from '@cloudscape-design/components/button';
import Header from '@cloudscape-design/components/header';
import Link from '@cloudscape-design/components/link';
import type { TableProps } from '@cloudscape-design/components/table';
import type { BlockedSubject } from '../api/admin.gen';
import { useSession } from '../session/context';
import type { May } from '../session/useMay';
import { Empty } from '../ui/Empty';
import { formatCount, visible } from '../ui/format';
import { ListTable } from '../ui/ListTable';
import { Loaded } from '../ui/Loaded';
import { Time } from '../ui/Time';
import { useLoad } from '../ui/useLoad';
import { useModal } from '../ui/useModal';
import { UnblockDialog } from './blockDialogs';
import { BlockPersonDialog } from './BlockPersonDialog';
import { listBlocks } from './blocks';
import { departureHref } from './departure';

const columns: TableProps.ColumnDefinition<BlockedSubject>[] = [
  {
    header: 'Subject',
    isRowHeader: true,
    minWidth: 160,
    cell: ({ issuer, subject, email }) => (
      <span className="wrap">
        <Link href={departureHref({ name: email || subject, who: [{ issuer, subject }] })}>{visible(subject)}</Link>
      </span>
    ),
  },
  { header: 'Email', cell: ({ email }) => visible(email || '–') },
  { header: 'Issuer', cell: ({ issuer }) => issuer },
  { header: 'Blocked', cell: ({ blocked }) => <Time value={blocked} relative /> },
];

export function BlockedSubjects({ may }: { may: May }) {
  const { client } = useSession();
  const blocks = useLoad((signal) => listBlocks(client, signal), [client]);
  const [dialog, open] = useModal(blocks.reload);
  const add = may('kmsd:BlockSubject') && (
    <Button onClick={() => open((onClose) => <BlockPersonDialog onClose={onClose} />)}>Block a person</Button>
  );
  const lift = (block: BlockedSubject) => (
    <Button
      variant="inline-link"
      wrapText={false}
      ariaLabel={`Unblock ${block.subject}`}
      onClick={() => open((onClose) => <UnblockDialog block={block} onClose={onClose} />)}
    >
      Unblock
    </Button>
  );
  return (
    <>
      <Loaded state={blocks} what="the blocked people">
        {(items) => (
          <ListTable
            noun="blocks"
            header={
              <Header counter={`(${formatCount(items.length)})`} actions={add}>
                Blocked from single sign-on
              </Header>
            }
            items={items}
            columns={may('kmsd:UnblockSubject') ? [...columns, { header: 'Actions', cell: lift }] : columns}
            searched={['subject', 'email', 'issuer']}
            sortedBy="blocked"
            descending
            empty={<Empty title="Nobody is blocked">When someone leaves, a block ends their access at once.</Empty>}
          />
        )}
      </Loaded>
      {dialog}
    </>
  );
}
