import SpaceBetween from '@cloudscape-design/components/space-between';
import { useState } from 'react';
import { useSession } from '../session/context';
import { Loading } from '../ui/Loaded';
import { useLoad } from '../ui/useLoad';
import { usePaused } from '../ui/usePaused';
import { Losers } from './aliasEffects';
import { changedTags, lossesOfChange } from './losses';
import { NotChecked } from './NotChecked';
import type { Assumed } from './rights';
import { TagsDialog, type TagsDialogProps } from './TagsDialog';
import { useReach } from './useImpact';
import type { Key } from './useKey';

const unchanged = '{}';

/** Edits a key's tags, and names those who would lose the use of the key. */
export function KeyTagsDialog({ subject, ...props }: TagsDialogProps & { subject: Key }) {
  const { client } = useSession();
  const { metadata } = subject;
  const { rights } = useReach(subject);
  const [tags, setTags] = useState(props.stored);
  const change = JSON.stringify(changedTags(props.stored, tags));
  const checked = usePaused(change);
  const { data } = useLoad(
    async (signal) => {
      if (!rights || checked === unchanged) return undefined;
      return lossesOfChange(client, metadata.Arn, JSON.parse(checked) as Assumed, rights, signal);
    },
    [client, metadata.Arn, checked, rights],
  );
  const losses = checked === change ? data : undefined;
  const checking = change !== unchanged && !losses;
  return (
    <TagsDialog {...props} onEdit={setTags} checking={checking}>
      {checking ? (
        <Loading what="who loses access" />
      ) : (
        losses && (
          <SpaceBetween size="s">
            <Losers header="Loses access" rights={losses.oldKey.certain} metadata={metadata}>
              Their rights test a tag that changes. Share the key with them first if they still need it.
            </Losers>
            <Losers header="May lose access" rights={losses.oldKey.possible} metadata={metadata}>
              Their rights test a tag that changes, and depend on other conditions too.
            </Losers>
            <NotChecked unchecked={losses.unchecked} />
          </SpaceBetween>
        )
      )}
    </TagsDialog>
  );
}
