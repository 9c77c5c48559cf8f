import Alert from '@cloudscape-design/components/alert';
import Button from '@cloudscape-design/components/button';
import Container from '@cloudscape-design/components/container';
import Form from '@cloudscape-design/components/form';
import Header from '@cloudscape-design/components/header';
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
  const actions = (
    <SpaceBetween direction="horizontal" size="xs">
      <Button onClick={() => onResolve(freshDraft(theirs))}>Discard my draft</Button>
      <Button onClick={() => onResolve({ base: theirs, text: draft.text })}>Discard their changes</Button>
      {merged && (
        <Button variant="primary" onClick={() => onResolve({ base: theirs, text: merged })}>
          Keep both changes
        </Button>
      )}
    </SpaceBetween>
  );
  return (
    <Form actions={actions}>
      <SpaceBetween size="l">
        <div role="alert">
          <Alert type="warning" header="Someone else has changed this policy">
            Their version is in effect, not your draft. Choose how to continue in the editor.
            {!merged && ' Their changes are too close to yours to be combined automatically.'}
          </Alert>
        </div>
        <Container header={<Header>Their changes</Header>}>
          <PolicyDiff before={draft.base} after={theirs} label="Their changes" />
        </Container>
      </SpaceBetween>
    </Form>
  );
}
