import Button from '@cloudscape-design/components/button';
import Header from '@cloudscape-design/components/header';
import Table, { type TableProps } from '@cloudscape-design/components/table';
import { useState } from 'react';
import { useSession } from '../../session/context';
import { Empty } from '../../ui/Empty';
import { ErrorAlert } from '../../ui/ErrorAlert';
import { useLoad } from '../../ui/useLoad';
import { ActionDialog, type DialogProps } from '../ActionDialog';
import { listAll, type Call, type Tag } from '../api';
import { filledTags, tagsError, TagsField } from '../fields';
import { useDialog } from '../useDialog';
import type { KeyProps } from '../useKey';

/** Returns the calls that turn one set of tags into another. Removing comes first, because of the quota. */
function tagCalls(KeyId: string, before: Tag[], after: Tag[]): Call[] {
  const TagKeys = before.map(({ TagKey }) => TagKey).filter((name) => !after.some(({ TagKey }) => TagKey === name));
  const Tags = after.filter((tag) => !before.some((old) => old.TagKey === tag.TagKey && old.TagValue === tag.TagValue));
  return [
    ...(TagKeys.length > 0 ? [{ operation: 'UntagResource', input: { KeyId, TagKeys } }] : []),
    ...(Tags.length > 0 ? [{ operation: 'TagResource', input: { KeyId, Tags } }] : []),
  ];
}

function TagsDialog({ subject: { metadata, offers }, stored, onClose }: DialogProps & { stored: Tag[] }) {
  const [tags, setTags] = useState(stored);
  const calls = tagCalls(metadata.KeyId, stored, filledTags(tags));
  const blocked = tagsError(tags) ?? (calls.length === 0 ? 'Nothing has changed.' : undefined);
  return (
    <ActionDialog
      title="Edit tags"
      submit="Save"
      done="The tags are saved."
      size="large"
      calls={calls}
      blocked={blocked}
      onClose={onClose}
    >
      <div>Policies can test tags, so a change can affect who may use the key.</div>
      <TagsField
        value={tags}
        onChange={setTags}
        writable={offers('kms:TagResource')}
        fixed={offers('kms:UntagResource') ? 0 : stored.length}
      />
    </ActionDialog>
  );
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
    <Button onClick={() => open((props) => <TagsDialog {...props} stored={stored} />)}>Edit tags</Button>
  );
  function empty() {
    if (tags.error) return <ErrorAlert error={tags.error} what="the tags" onRetry={tags.reload} />;
    if (!readable) return <Empty title="No permission">To see tags, ask for kms:ListResourceTags.</Empty>;
    return <Empty title="No tags">Tags help to find keys, and policies can test them.</Empty>;
  }
  return (
    <div>
      <Table
        header={
          <Header counter={stored && `(${stored.length})`} actions={edit}>
            Tags
          </Header>
        }
        wrapLines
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
