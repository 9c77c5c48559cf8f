import Modal, { type ModalProps } from '@cloudscape-design/components/modal';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { useState, type ReactNode, type SubmitEvent } from 'react';
import type { CallOptions } from '../api/client';
import { useSession } from '../session/context';
import { useLeaveGuard } from '../shell/router';
import { CliCommand } from '../ui/CliCommand';
import { DialogFooter } from '../ui/DialogFooter';
import { Inert } from '../ui/Inert';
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

interface Request {
  name: string;
  input: object;
  send: (options: CallOptions) => Promise<unknown>;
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
  /** Makes that change, instead of `calls`. */
  request?: Request;
  /** The notification after success. */
  done?: string;
  /** Says why the action cannot be submitted yet. */
  blocked?: string;
  /** Runs before the calls and their retries, and prevents them by failing. */
  before?: () => Promise<void>;
  /** Replaces `calls` with ones that depend on what `before` has read. */
  currentCalls?: () => Call[];
  /** Tells what became of an unanswered last call. A change that somebody else can reverse needs it. */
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
  request,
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
  const [edited, setEdited] = useState(false);
  // Choosing from a list, or removing a row, changes the draft without an input event.
  const draft = JSON.stringify([calls, command]);
  const [firstDraft] = useState(draft);
  const hasDraft = edited || draft !== firstDraft;
  useLeaveGuard(hasDraft);
  const repeat = useRepeats();
  const requestOf = ({ service = 'kms', operation, input }: Call): Request => ({
    name: operation,
    input,
    send: (options) =>
      service === 'iam'
        ? client.query(service, operation, input, options)
        : client.json(service, operation, input, options),
  });
  const change = async (write: Write) => {
    await before?.();
    const retry = { mayBeSkipped: false };
    const beforeRetry = async (unanswered: boolean) => {
      retry.mayBeSkipped ||= unanswered;
      if (unanswered) onWritten?.();
      await before?.();
    };
    const requests = request ? [request] : (currentCalls?.() ?? calls).map(requestOf);
    let output: unknown;
    for (const each of requests) {
      const send = (invocationId: string, unanswered: boolean) => {
        retry.mayBeSkipped ||= unanswered;
        return each.send({ invocationId, beforeRetry });
      };
      output = await repeat(write, each.name, each.input, send, each === requests.at(-1) ? applied : undefined);
    }
    // The cluster answers a repeat with the first attempt's success, even if its effect was undone since.
    const state = retry.mayBeSkipped ? await applied?.().catch(() => 'unreadable' as const) : undefined;
    const made = `${title.replace(/\?$/, '')}: The change was made, but`;
    let warning = state === false ? `${made} somebody else has changed it again since.` : await after?.(output);
    if (state === 'unreadable') warning = `${made} the current state could not be checked. ${warning ?? ''}`;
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
        // A slip of the mouse or Escape must not discard a draft.
        if (!hasDraft || detail.reason === 'closeButton') onClose();
      }}
    >
      <SpaceBetween size="m">
        {action.failure}
        <Inert key="form" active={action.running}>
          <form onSubmit={onSubmit} onInput={() => setEdited(true)}>
            <SpaceBetween size="m">{children}</SpaceBetween>
          </form>
        </Inert>
        {command && <CliCommand key="command" command={command} expanded />}
        <Commands key="commands" calls={calls} expanded />
      </SpaceBetween>
    </Modal>
  );
}
