import Button from '@cloudscape-design/components/button';
import Header from '@cloudscape-design/components/header';
import type { Client } from '../../api/client';
import { useSession } from '../../session/context';
import { Empty } from '../../ui/Empty';
import { ErrorAlert } from '../../ui/ErrorAlert';
import { Table, type TableProps } from '../../ui/Table';
import { useLoad } from '../../ui/useLoad';
import { listAll, type Tag } from '../api';
import { KeyTagsDialog } from '../KeyTagsDialog';
import type { Tagging } from '../TagsDialog';
import { useDialog } from '../useDialog';
import type { Key, KeyProps } from '../useKey';

function taggingOf(client: Client, { name, metadata: { KeyId }, offers }: Key): Tagging {
  return {
    name,
    read: () => listAll<Tag>(client, { operation: 'ListResourceTags', input: { KeyId } }, 'Tags'),
    add: offers('kms:TagResource') ? (Tags) => ({ operation: 'TagResource', input: { KeyId, Tags } }) : undefined,
    remove: offers('kms:UntagResource')
      ? (TagKeys) => ({ operation: 'UntagResource', input: { KeyId, TagKeys } })
      : undefined,
  };
}

const columns: TableProps.ColumnDefinition<Tag>[] = [
  { header: 'Name', isRowHeader: true, cell: ({ TagKey }) => <span className="wrap">{TagKey}</span> },
  { header: 'Value', cell: ({ TagValue }) => <span className="wrap">{TagValue || '–'}</span> },
];

export function Tags({ subject, reload }: KeyProps) {
  const { client } = useSession();
  const { offers, metadata } = subject;
  const readable = offers('kms:ListResourceTags');
  const tags = useLoad(
    async (signal) => {
      const call = { operation: 'ListResourceTags', input: { KeyId: metadata.Arn } };
      return readable ? listAll<Tag>(client, call, 'Tags', signal) : undefined;
    },
    [client, metadata.Arn, readable],
  );
  const reloadBoth = () => {
    tags.reload();
    reload();
  };
  const [dialog, open] = useDialog({ subject, reload: reloadBoth });
  const stored = tags.data;
  const edit = stored && (offers('kms:TagResource') || (offers('kms:UntagResource') && stored.length > 0)) && (
    <Button onClick={() => open((own) => <KeyTagsDialog {...own} {...taggingOf(client, subject)} stored={stored} />)}>
      Edit tags
    </Button>
  );
  function empty() {
    if (tags.error) return <ErrorAlert error={tags.error} what="the tags" onRetry={tags.reload} />;
    if (!readable) return <Empty title="No permission">To see tags, ask for kms:ListResourceTags.</Empty>;
    return <Empty title="No tags">Tags help to find keys, and IAM policies can test them.</Empty>;
  }
  return (
    <div>
      <Table
        header={
          <Header counter={stored && `(${stored.length})`} actions={edit}>
            Tags
          </Header>
        }
        ariaLabels={{ tableLabel: 'Tags' }}
        columnDefinitions={columns}
        items={tags.error ? [] : (stored ?? [])}
        loading={tags.loading}
        loadingText="Loading tags"
        empty={empty()}
      />
      {dialog}
    </div>
  );
}
