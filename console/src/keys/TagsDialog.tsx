import { useState } from 'react';
import { ActionDialog } from './ActionDialog';
import type { Call, Tag } from './api';
import { filledTags, tagsError, TagsField } from './fields';

export interface Tagging {
  read: () => Promise<Tag[]>;
  /** Each returns a call, and is absent if the user may not make it. */
  add?: (tags: Tag[]) => Call;
  remove?: (names: string[]) => Call;
}

/** Returns the calls that turn one set of tags into another. Removing comes first, because of the quota. */
function tagCalls({ add, remove }: Tagging, before: Tag[], after: Tag[]): Call[] {
  const removed = before.map(({ TagKey }) => TagKey).filter((name) => !after.some(({ TagKey }) => TagKey === name));
  const added = after.filter(
    (tag) => !before.some((old) => old.TagKey === tag.TagKey && old.TagValue === tag.TagValue),
  );
  return [...(remove && removed.length > 0 ? [remove(removed)] : []), ...(add && added.length > 0 ? [add(added)] : [])];
}

export function TagsDialog({ stored, onClose, ...tagging }: Tagging & { stored: Tag[]; onClose: () => void }) {
  const [tags, setTags] = useState(stored);
  const calls = tagCalls(tagging, stored, filledTags(tags));
  const blocked = tagsError(tags) ?? (calls.length === 0 ? 'Nothing has changed.' : undefined);
  const before = async () => {
    const known = (tag: Tag) =>
      [...stored, ...filledTags(tags)].some((own) => own.TagKey === tag.TagKey && own.TagValue === tag.TagValue);
    if (!(await tagging.read()).every(known))
      throw new Error('Somebody else has changed the tags meanwhile. Cancel, and edit them again.');
  };
  return (
    <ActionDialog
      before={before}
      title="Edit tags"
      submit="Save"
      done="The tags are saved."
      size="large"
      calls={calls}
      blocked={blocked}
      onClose={onClose}
    >
      <div>Policies can test tags, so a change can affect who has access.</div>
      <TagsField
        value={tags}
        onChange={setTags}
        writable={tagging.add !== undefined}
        fixed={tagging.remove ? 0 : stored.length}
      />
    </ActionDialog>
  );
}
