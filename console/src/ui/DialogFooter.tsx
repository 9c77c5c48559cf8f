import Box from '@cloudscape-design/components/box';
import Button from '@cloudscape-design/components/button';
import SpaceBetween from '@cloudscape-design/components/space-between';
import type { useWrites } from './useWrites';

interface Props {
  action: ReturnType<typeof useWrites>;
  submit: string;
  dismiss?: string;
  /** Says why the action cannot be submitted yet. */
  blocked?: string;
  onClose: () => void;
}

/** The buttons of a dialog that makes a change. It can be dismissed until a write is sent. */
export function DialogFooter({ action, submit, dismiss = 'Cancel', blocked, onClose }: Props) {
  return (
    <Box float="right">
      <SpaceBetween direction="horizontal" size="xs">
        <Button variant="link" disabled={action.writing} onClick={onClose}>
          {dismiss}
        </Button>
        <Button
          variant="primary"
          loading={action.running}
          disabled={Boolean(blocked)}
          disabledReason={blocked}
          onClick={() => action.run()}
        >
          {submit}
        </Button>
      </SpaceBetween>
    </Box>
  );
}
