import Alert from '@cloudscape-design/components/alert';
import Button from '@cloudscape-design/components/button';
import Container from '@cloudscape-design/components/container';
import Form from '@cloudscape-design/components/form';
import Header from '@cloudscape-design/components/header';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { useEffect, useRef, useState } from 'react';
import { AccessChanges } from '../policy/AccessChanges';
import { Conflict } from '../policy/Conflict';
import { comparable, withinSizeLimit } from '../policy/document';
import { KeyPolicyEditor } from '../policy/KeyPolicyEditor';
import { Lines } from '../policy/Lines';
import { PolicyDiff } from '../policy/PolicyDiff';
import { ReplayPanel } from '../policy/ReplayPanel';
import { useDraft, type Draft } from '../policy/useDraft';
import { useOverride } from '../policy/useOverride';
import { checkBeforeSaving, hasErrors, type CheckedPolicy } from '../policy/usePolicyCheck';
import { useSession } from '../session/context';
import { navigate } from '../shell/router';
import { useNotify } from '../ui/notifications';
import { Reveal } from '../ui/Reveal';
import { useMounted } from '../ui/useMounted';
import { useWrites, type Write } from '../ui/useWrites';
import { getPolicy, type Call, type KeyMetadata } from './api';
import { Commands } from './Commands';
import { keyHref } from './links';

type Stage = { name: 'edit' } | { name: 'review'; checked: CheckedPolicy } | { name: 'conflict'; theirs: string };

function putPolicy(KeyId: string, text: string): Call {
  return { operation: 'PutKeyPolicy', input: { KeyId, PolicyName: 'default', Policy: withinSizeLimit(text) } };
}

function Review({ metadata, draft, checked }: { metadata: KeyMetadata; draft: Draft; checked: CheckedPolicy }) {
  const kmsdFlags = { 'allow-no-effect': checked.problems.some(({ code }) => code === 'IneffectiveDeny') || undefined };
  return (
    <SpaceBetween size="l">
      {checked.unchecked && <Alert type="warning">{checked.unchecked}</Alert>}
      <AccessChanges access={checked.access} />
      {checked.problems.length > 0 && (
        <Alert type="warning" header="The policy is valid, but may not do what you mean">
          <Lines items={checked.problems.map(({ message }) => message)} />
        </Alert>
      )}
      <ReplayPanel keyArn={metadata.Arn} policy={withinSizeLimit(draft.text)} />
      <Container
        header={<Header>What changes?</Header>}
        footer={<Commands calls={[{ ...putPolicy(metadata.KeyId, draft.text), kmsdFlags }]} />}
      >
        <PolicyDiff before={draft.base} after={draft.text} label="Your changes" />
      </Container>
    </SpaceBetween>
  );
}

/** Moves the focus to the top of a stage when it replaces another. */
function useStageFocus(name: Stage['name']) {
  const top = useRef<HTMLDivElement>(null);
  useEffect(() => {
    window.scrollTo(0, 0);
    top.current?.focus({ preventScroll: true });
  }, [name]);
  return top;
}

/** Leads from editing through the review to saving. */
export function PolicyForm({ metadata, name, stored }: { metadata: KeyMetadata; name: string; stored: string }) {
  const { client } = useSession();
  const notify = useNotify();
  const { draft, changed, update, discard } = useDraft(metadata.Arn, stored);
  const [stage, setStage] = useState<Stage>({ name: 'edit' });
  const [invalid, setInvalid] = useState<{ text: string }>();
  /** The texts that were sent, and may be stored although no answer came. */
  const [sent, setSent] = useState<string[]>([]);
  const override = useOverride(draft.text);
  const top = useStageFocus(stage.name);
  const isMounted = useMounted();

  const leave = () => {
    discard();
    if (isMounted()) navigate(keyHref(metadata.KeyId, { tab: 'policy' }));
  };
  // PutKeyPolicy has no precondition, so the policy is read again before the review and before saving.
  const conflicts = async () => {
    const theirs = await getPolicy(client, metadata.Arn);
    const conflict = ![draft.base, draft.text, ...sent].map(comparable).includes(comparable(theirs));
    if (conflict) setStage({ name: 'conflict', theirs });
    return conflict;
  };
  const review = async () => {
    const checked = await checkBeforeSaving(client, draft.text, { keyId: metadata.Arn });
    setInvalid(hasErrors(checked.problems) ? { text: draft.text } : undefined);
    if (hasErrors(checked.problems) || (await conflicts())) return;
    override.refuseUnlessOverridden(checked.problems);
    setStage({ name: 'review', checked });
  };
  const save = async (write: Write) => {
    if (await conflicts()) return;
    const { operation, input } = putPolicy(metadata.KeyId, draft.text);
    const beforeRetry = async () => {
      if (await conflicts()) throw new Error('Somebody else has changed the policy meanwhile.');
    };
    // With an earlier attempt's ID, the cluster would skip a save that is meant to replace someone's later change.
    await write(operation, () => client.kms(operation, input, { beforeRetry }));
    notify('success', <span className="wrap">The key policy of {name} is saved.</span>);
    leave();
  };
  const next = useWrites(stage.name === 'edit' ? review : save, {
    title: `Edit the key policy of ${name}`,
    refused: 'The policy was not saved',
    onWritten: () => setSent([...sent, draft.text]),
  });
  const edit = (resumed: Draft) => {
    update(resumed);
    next.reset();
    setStage({ name: 'edit' });
  };

  const actions = stage.name !== 'conflict' && (
    <SpaceBetween direction="horizontal" size="xs">
      <Button key="cancel" variant="link" disabled={next.writing} onClick={leave}>
        Cancel
      </Button>
      {stage.name === 'review' && (
        <Button key="back" disabled={next.running} onClick={() => edit(draft)}>
          Back to the editor
        </Button>
      )}
      <Button
        key={stage.name}
        variant="primary"
        loading={next.running}
        disabled={!changed && sent.length === 0}
        disabledReason="Nothing has changed."
        onClick={() => next.run()}
      >
        {stage.name === 'edit' ? 'Review changes' : 'Save policy'}
      </Button>
    </SpaceBetween>
  );
  return (
    <div ref={top} className="page" tabIndex={-1}>
      <Form actions={actions}>
        <SpaceBetween size="l">
          {stage.name === 'edit' && (
            <KeyPolicyEditor
              kind={metadata}
              keyArn={metadata.Arn}
              value={draft.text}
              onChange={(text) => {
                setInvalid(undefined);
                update({ ...draft, text });
              }}
            />
          )}
          {stage.name === 'review' && <Review metadata={metadata} draft={draft} checked={stage.checked} />}
          {stage.name === 'conflict' && <Conflict draft={draft} theirs={stage.theirs} onResolve={edit} />}
          {invalid?.text === draft.text && (
            <Reveal cause={invalid}>
              <div role="alert">
                <Alert type="error">Correct the errors in the policy first.</Alert>
              </div>
            </Reveal>
          )}
          {next.failure}
          {stage.name === 'edit' && override.checkbox}
        </SpaceBetween>
      </Form>
    </div>
  );
}
