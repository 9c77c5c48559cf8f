import StatusIndicator, { type StatusIndicatorProps } from '@cloudscape-design/components/status-indicator';

export const keyStates: Record<string, { label: string; type: StatusIndicatorProps.Type }> = {
  Enabled: { label: 'Enabled', type: 'success' },
  Disabled: { label: 'Disabled', type: 'stopped' },
  PendingDeletion: { label: 'Pending deletion', type: 'warning' },
  PendingReplicaDeletion: { label: 'Pending replica deletion', type: 'warning' },
  PendingImport: { label: 'Pending import', type: 'pending' },
  Unavailable: { label: 'Unavailable', type: 'error' },
  Creating: { label: 'Creating', type: 'in-progress' },
  Updating: { label: 'Updating', type: 'in-progress' },
};

export function KeyState({ state }: { state: string }) {
  const { label, type } = keyStates[state] ?? { label: state, type: 'info' };
  return <StatusIndicator type={type}>{label}</StatusIndicator>;
}
