import Alert from '@cloudscape-design/components/alert';
import { useEffect, useState } from 'react';

/** The client repeats a call for much longer before it fails. */
const delayMs = 3000;

/** Explains, after a few seconds, why the cluster's status may not have arrived. */
export function NoAnswer() {
  const [overdue, setOverdue] = useState(false);
  useEffect(() => {
    const timer = setTimeout(() => setOverdue(true), delayMs);
    return () => clearTimeout(timer);
  }, []);
  return (
    overdue && (
      <Alert type="warning" header="The cluster has not answered yet">
        It may have lost its quorum. The console keeps trying. To see why, run sudo kmsd status on a node.
      </Alert>
    )
  );
}
