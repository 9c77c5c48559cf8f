import Link from '@cloudscape-design/components/link';
import Modal from '@cloudscape-design/components/modal';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { useState, type ReactNode } from 'react';
import { useLeaveGuard } from '../shell/router';
import { CliCommand } from '../ui/CliCommand';
import { DialogFooter } from '../ui/DialogFooter';
import { Inert } from '../ui/Inert';
import { useWrites, type Write } from '../ui/useWrites';

interface Props {
  title: string;
  submit: string;
  command: string;
  blocked?: string;
  /** The address of the report on the person whose access the change ends. */
  report?: string;
  change: (write: Write) => Promise<void>;
  onClose: () => void;
  children: ReactNode;
}

/** Confirms a change whose calls are not known in advance. It stays open once a write is sent. */
export function ChangeDialog({ title, submit, command, blocked, report, change, onClose, children }: Props) {
  const action = useWrites(change, { title });
  const [firstCommand] = useState(command);
  const hasDraft = command !== firstCommand;
  useLeaveGuard(hasDraft);
  return (
    <Modal
      visible
      header={<span className="wrap">{title}</span>}
      footer={<DialogFooter action={action} submit={submit} blocked={blocked} onClose={onClose} />}
      onDismiss={({ detail }) => {
        if (action.writing) return;
        if (!hasDraft || detail.reason === 'closeButton') onClose();
      }}
    >
      <SpaceBetween size="m">
        {action.failure}
        <Inert key="form" active={action.running}>
          <SpaceBetween size="m">{children}</SpaceBetween>
        </Inert>
        {report && report !== location.hash && (
          <Link key="report" href={report} onFollow={onClose}>
            See first what they know, and what depends on them
          </Link>
        )}
        <CliCommand key="command" command={command} expanded />
      </SpaceBetween>
    </Modal>
  );
}
