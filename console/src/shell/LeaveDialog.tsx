import Box from '@cloudscape-design/components/box';
import Button from '@cloudscape-design/components/button';
import Modal from '@cloudscape-design/components/modal';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { useLeaving } from './router';

export function LeaveDialog() {
  const leaving = useLeaving();
  if (!leaving) return null;
  const footer = (
    <Box float="right">
      <SpaceBetween direction="horizontal" size="xs">
        <Button onClick={leaving.leave}>Leave</Button>
        <Button variant="primary" onClick={leaving.stay}>
          Stay
        </Button>
      </SpaceBetween>
    </Box>
  );
  return (
    <Modal visible header="Leave this page?" closeAriaLabel="Close" onDismiss={leaving.stay} footer={footer}>
      {leaving.loss}
    </Modal>
  );
}
