import StatusIndicator from '@cloudscape-design/components/status-indicator';
import { wasDenied, type AuditRecord } from './record';

export function Outcome({ event }: { event: AuditRecord }) {
  if (wasDenied(event)) return <StatusIndicator type="error">Refused</StatusIndicator>;
  if (event.errorCode)
    return <StatusIndicator type="warning">{event.errorCode.replace(/Exception$/, '')}</StatusIndicator>;
  return <StatusIndicator>Succeeded</StatusIndicator>;
}
