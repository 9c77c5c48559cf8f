import Button from '@cloudscape-design/components/button';
import Container from '@cloudscape-design/components/container';
import FormField from '@cloudscape-design/components/form-field';
import Header from '@cloudscape-design/components/header';
import SpaceBetween from '@cloudscape-design/components/space-between';
import Textarea from '@cloudscape-design/components/textarea';
import { useRef, useState } from 'react';
import { ActionDialog } from '../keys/ActionDialog';
import type { Call } from '../keys/api';
import { Commands } from '../keys/Commands';
import { comparable, formatPolicy, positionOf, syntaxProblem } from '../policy/document';
import { Statements } from '../policy/Statements';
import { resourcePolicyTemplate } from '../policy/templates';
import { useOverride } from '../policy/useOverride';
import { checkBeforeSaving } from '../policy/usePolicyCheck';
import { useSession } from '../session/context';
import { Code } from '../ui/Code';
import { Empty } from '../ui/Empty';
import { Loaded } from '../ui/Loaded';
import { useLoad } from '../ui/useLoad';
import { useModal } from '../ui/useModal';
import { useOverwrite } from '../ui/useOverwrite';

export interface StoredPolicy {
  /** Is empty if there is none. */
  text: string;
  /** Each is absent if the user may not make the call. */
  put?: (text: string) => Call;
  remove?: Call;
}

type ReadPolicy = (signal?: AbortSignal) => Promise<StoredPolicy>;

interface DialogProps extends Pick<Props, 'arn' | 'name' | 'read'> {
  stored: StoredPolicy;
  onClose: () => void;
}

function PolicyDialog({ arn, name, stored, read, onClose }: DialogProps) {
  const { client } = useSession();
  const [text, setText] = useState(() => formatPolicy(stored.text || resourcePolicyTemplate(arn)));
  const removes = text.trim() === '';
  const callsFor = ({ put, remove }: StoredPolicy) =>
    [removes ? remove : put?.(text)].filter((call) => call !== undefined);
  const calls = callsFor(stored);
  const problem = removes ? undefined : syntaxProblem(text);
  const error = problem && `Line ${positionOf(text, problem.from ?? 0).line}: ${problem.message}`;
  const override = useOverride(text);
  const setting = (policy: string) => ({ 'the policy': comparable(policy.trim()) });
  // A parameter's calls name the policy's revision, which an unanswered attempt may have changed.
  const latest = useRef(stored);
  const overwrite = useOverwrite(setting(stored.text), async () => {
    latest.current = await read();
    return setting(latest.current.text);
  }).sets(setting(text));
  const unchecked = useRef<string>(undefined);
  const before = async () => {
    unchecked.current = undefined;
    await overwrite.before();
    if (removes) return;
    const checked = await checkBeforeSaving(client, text, { resourceArn: arn, storedPolicy: stored.text });
    override.refuseUnlessOverridden(checked.problems);
    unchecked.current = checked.unchecked;
  };
  const done = `The policy of ${name} is ${removes ? 'deleted' : 'saved'}.`;
  return (
    <ActionDialog
      title={`Edit the resource policy of ${name}`}
      size="large"
      submit={removes ? 'Delete policy' : 'Save'}
      done={done}
      calls={calls}
      currentCalls={() => callsFor(latest.current)}
      applied={overwrite.applied}
      blocked={error ?? (calls.length > 0 ? undefined : 'You cannot make this change.')}
      before={before}
      after={() => Promise.resolve(unchecked.current && `${done} ${unchecked.current}`)}
      onWritten={overwrite.onWritten}
      onClose={onClose}
    >
      <FormField
        label="Policy document"
        constraintText={stored.remove && 'To delete the policy, clear the text.'}
        errorText={error}
        stretch
      >
        <div className="document">
          <Textarea value={text} rows={14} spellcheck={false} onChange={({ detail }) => setText(detail.value)} />
        </div>
      </FormField>
      {override.checkbox}
    </ActionDialog>
  );
}

interface Props {
  noun: string;
  arn: string;
  name: string;
  read: ReadPolicy;
  /** The call that `read` makes. */
  call: Call;
  remark?: string;
  reload: () => void;
}

export function PolicyPanel({ noun, arn, name, read, call, remark, reload }: Props) {
  const policy = useLoad((signal) => read(signal), [read]);
  const [dialog, open] = useModal(reload);
  const stored = policy.data;
  const edit = stored && (stored.put ?? stored.remove) && (
    <Button
      onClick={() =>
        open((onClose) => <PolicyDialog arn={arn} name={name} stored={stored} read={read} onClose={onClose} />)
      }
    >
      Edit policy
    </Button>
  );
  const show = (text: string) => (
    <SpaceBetween size="m">
      <Statements policy={text} />
      <Code text={formatPolicy(text)} label="Resource policy" />
    </SpaceBetween>
  );
  const none = (
    <Empty title="No resource policy">
      Only this account&apos;s IAM policies give access to the {noun}. {remark}
    </Empty>
  );
  return (
    <Container header={<Header actions={edit}>Resource policy</Header>} footer={<Commands calls={[call]} />}>
      <Loaded state={policy} what="the resource policy">
        {({ text }) => (text ? show(text) : none)}
      </Loaded>
      {dialog}
    </Container>
  );
}
