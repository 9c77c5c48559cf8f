import Modal, { type ModalProps } from '@cloudscape-design/components/modal';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { useState, type ReactNode, type SubmitEvent, type SyntheticEvent } from 'react';
import { useSession } from '../session/context';
import { useLeaveGuard } from '../shell/router';
import { CliCommand } from '../ui/CliCommand';
import { DialogFooter } from '../ui/DialogFooter';
import { useNotify } from '../ui/notifications';
import { useRepeats, type Applied } from '../ui/useRepeats';
import { useWrites, type Write } from '../ui/useWrites';
import type { Call } from './api';
import { Commands } from './Commands';
import type { Key } from './useKey';

export interface DialogProps {
  subject: Key;
  /** Is called when the dialog closes, however it does, because a failed action may have changed something. */
  onClose: () => void;
}

interface Props {
  /** Names the object, as `done` does. */
  title: string;
  submit: string;
  dismiss?: string;
  /** They are made in order. */
  calls: Call[];
  /** The kmsd command for a change that AWS's API lacks. */
  command?: string;
  /** The notification after success. */
  done?: string;
  /** Says why the action cannot be submitted yet. */
  blocked?: string;
  /** Runs before the calls and their retries, and prevents them by failing. Its own writes must go through `write`. */
  before?: (write: Write) => Promise<void>;
  /** Replaces `calls` with ones that depend on what `before` has read. */
  currentCalls?: () => Call[];
  /** Tells what became of an unanswered call. A change that somebody else can reverse needs it. */
  applied?: Applied;
  /** Is called after each write that has, or may have, taken effect. */
  onWritten?: () => void;
  /** Gets the last call's output, and returns a warning that replaces `done`. */
  after?: (output: unknown) => Promise<string | undefined>;
  size?: ModalProps.Size;
  onClose: () => void;
  children: ReactNode;
}

/** Confirms a change, and shows the commands for exactly the calls that it makes. */
export function ActionDialog({
  title,
  submit,
  dismiss,
  calls,
  command,
  done,
  blocked,
  before,
  currentCalls,
  applied,
  onWritten,
  after,
  size,
  onClose,
  children,
}: Props) {
  const { client } = useSession();
  const notify = useNotify();
  // A slip of the mouse or Escape must not discard a draft.
  const [typed, setTyped] = useState(false);
  const [edited, setEdited] = useState(false);
  // Choosing from a list, or removing a row, changes the calls without an input event.
  const [firstCalls] = useState(() => JSON.stringify(calls));
  useLeaveGuard(edited || JSON.stringify(calls) !== firstCalls);
  const onInput = ({ target }: SyntheticEvent) => {
    setEdited(true);
    if (target instanceof HTMLTextAreaElement) setTyped(true);
  };
  const send = useRepeats(applied);
  const change = async (write: Write) => {
    await before?.(write);
    const retry = { mayBeSkipped: false };
    const beforeRetry = async (unanswered: boolean) => {
      retry.mayBeSkipped ||= unanswered;
      if (unanswered) onWritten?.();
      await before?.(write);
    };
    let output: unknown;
    for (const { service = 'kms', operation, input } of currentCalls?.() ?? calls) {
      output = await send(write, operation, input, (invocationId) =>
        service === 'iam'
          ? client.query(service, operation, input, { invocationId, beforeRetry })
          : client.json(service, operation, input, { invocationId, beforeRetry }),
      );
    }
    // The cluster answers a repeat with the first attempt's success, even if its effect was undone since.
    const isUndone = retry.mayBeSkipped && (await applied?.().catch(() => undefined)) === false;
    const undone = `${title.replace(/\?$/, '')}: The change was made, but somebody else has changed it again since.`;
    const warning = isUndone ? undone : await after?.(output);
    const message = warning ?? done;
    if (message) notify(warning ? 'warning' : 'success', <span className="wrap">{message}</span>);
    onClose();
  };
  const action = useWrites(change, { title, onWritten });
  const onSubmit = (event: SubmitEvent) => {
    event.preventDefault();
    if (!blocked) action.run();
  };
  return (
    <Modal
      visible
      size={size}
      header={<span className="wrap">{title}</span>}
      footer={<DialogFooter action={action} submit={submit} dismiss={dismiss} blocked={blocked} onClose={onClose} />}
      onDismiss={({ detail }) => {
        if (action.writing) return;
        if (!typed || detail.reason === 'closeButton') onClose();
      }}
    >
      <SpaceBetween size="m">
        {action.failure}
        <form key="form" onSubmit={onSubmit} onInput={onInput}>
          <SpaceBetween size="m">{children}</SpaceBetween>
        </form>
        {command && <CliCommand key="command" command={command} expanded />}
        <Commands key="commands" calls={calls} expanded />
      </SpaceBetween>
    </Modal>
  );
}
