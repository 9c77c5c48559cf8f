import Box from '@cloudscape-design/components/box';
import SpaceBetween from '@cloudscape-design/components/space-between';
import StatusIndicator from '@cloudscape-design/components/status-indicator';
import type { ReactNode } from 'react';
import { ErrorAlert } from './ErrorAlert';
import type { Load } from './useLoad';

export function Loading({ what }: { what: string }) {
  return (
    <div role="status" data-loading>
      <Box textAlign="center" padding="xl">
        <StatusIndicator type="loading">Loading {what}</StatusIndicator>
      </Box>
    </div>
  );
}

interface Props<Data> {
  state: Load<Data>;
  /** What is being loaded, such as "the key". */
  what: string;
  children: (data: Data) => ReactNode;
}

/** Shows a spinner, an error or the data. After a failed reload it shows the error above the old data. */
export function Loaded<Data>({ state: { data, error, outdated, loading, reload }, what, children }: Props<Data>) {
  const alert = error && <ErrorAlert error={error} what={what} onRetry={reload} />;
  if (data === undefined) return loading ? <Loading what={what} /> : alert;
  return (
    <SpaceBetween size="l">
      {alert && <div key="error">{alert}</div>}
      <div key="data" className={outdated ? 'outdated' : undefined}>
        {children(data)}
      </div>
    </SpaceBetween>
  );
}
