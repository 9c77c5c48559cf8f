import Alert from '@cloudscape-design/components/alert';
import Button from '@cloudscape-design/components/button';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { mergePolicies } from './diff';
import { PolicyDiff } from './PolicyDiff';
import { freshDraft, type Draft } from './useDraft';

interface Props {
  draft: Draft;
  /** The policy that is stored now. */
  theirs: string;
  onResolve: (draft: Draft) => void;
}

/** Shows what someone else has changed since the draft was started, and lets the user decide. */
export function Conflict({ draft, theirs, onResolve }: Props) {
  const merged = mergePolicies(draft.base, draft.text, theirs);
  return (
    <div role="alert">
      <Alert type="warning" header="Someone else has changed this policy">
        <SpaceBetween size="s">
          <div>
            Your draft has not been saved. These are their changes
            {merged ? '.' : ', which are too close to yours to be combined automatically.'}
          </div>
          <PolicyDiff before={draft.base} after={theirs} label="Their changes" />
          <SpaceBetween direction="horizontal" size="xs">
            {merged && <Button onClick={() => onResolve({ base: theirs, text: merged })}>Keep both changes</Button>}
            <Button onClick={() => onResolve(freshDraft(theirs))}>Discard my draft</Button>
            <Button onClick={() => onResolve({ base: theirs, text: draft.text })}>Discard their changes</Button>
          </SpaceBetween>
        </SpaceBetween>
      </Alert>
    </div>
  );
}
