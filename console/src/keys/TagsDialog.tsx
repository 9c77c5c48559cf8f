import { useState, type ReactNode } from 'react';
import { useOverwrite, type Settings } from '../ui/useOverwrite';
import { ActionDialog } from './ActionDialog';
import type { Call, Tag } from './api';
import { filledTags, maxTags, tagsError, TagsField } from './fields';

export interface Tagging {
  /** The name of the key, secret or parameter. */
  name: string;
  read: () => Promise<Tag[]>;
  /** Each returns a call, and is absent if the user may not make it. */
  add?: (tags: Tag[]) => Call;
  remove?: (names: string[]) => Call;
}

const prefix = 'the tag ';

function settingsOf(tags: Tag[]): Settings {
  return Object.fromEntries(tags.map(({ TagKey, TagValue }) => [prefix + TagKey, TagValue]));
}

/** Returns the calls for the edited tags. Adding comes first if the quota allows, so that a refusal loses no tag. */
function tagCalls({ add, remove }: Tagging, tags: Tag[], edited: Settings): Call[] {
  const added = tags.filter(({ TagKey }) => prefix + TagKey in edited);
  const removed = Object.keys(edited)
    .filter((name) => edited[name] === undefined)
    .map((name) => name.slice(prefix.length));
  const adding = add && added.length > 0 ? [add(added)] : [];
  const removing = remove && removed.length > 0 ? [remove(removed)] : [];
  return tags.length + removed.length <= maxTags ? [...adding, ...removing] : [...removing, ...adding];
}

export interface TagsDialogProps extends Tagging {
  stored: Tag[];
  onClose: () => void;
}

interface Effects {
  /** Receives the tags that would be stored. */
  onEdit?: (tags: Tag[]) => void;
  /** Is set until `children` say who loses access. */
  checking?: boolean;
  children?: ReactNode;
}

export function TagsDialog({ stored, onClose, onEdit, checking, children, ...tagging }: TagsDialogProps & Effects) {
  const [rows, setRows] = useState(stored);
  const tags = filledTags(rows, stored);
  const edit = (next: Tag[]) => {
    setRows(next);
    onEdit?.(filledTags(next, stored));
  };
  const overwrite = useOverwrite(settingsOf(stored), async () => settingsOf(await tagging.read()));
  const edited = overwrite.edited(settingsOf(tags));
  const calls = tagCalls(tagging, tags, edited);
  const blocked = tagsError(rows, stored) ?? (calls.length === 0 ? 'Nothing has changed.' : undefined);
  return (
    <ActionDialog
      {...overwrite.sets(edited)}
      title={`Edit tags of ${tagging.name}`}
      submit="Save"
      done={`The tags of ${tagging.name} are saved.`}
      size="large"
      calls={calls}
      blocked={blocked ?? (checking ? 'The console is still checking who loses access.' : undefined)}
      onClose={onClose}
    >
      <div>Policies can test tags, so a change can affect who has access.</div>
      <TagsField
        value={rows}
        onChange={edit}
        stored={stored}
        writable={tagging.add !== undefined}
        fixed={tagging.remove ? 0 : stored.length}
      />
      {children}
    </ActionDialog>
  );
}
