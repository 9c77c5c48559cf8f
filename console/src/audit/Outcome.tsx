import StatusIndicator from '@cloudscape-design/components/status-indicator';
import { CamelCase } from '../ui/CamelCase';
import { reportsFailure, wasDenied, type AuditRecord } from './record';

export function Outcome({ event }: { event: AuditRecord }) {
  if (wasDenied(event)) return <StatusIndicator type="error">Refused</StatusIndicator>;
  if (reportsFailure(event)) return <StatusIndicator type="error">Failed</StatusIndicator>;
  if (event.errorCode)
    return (
      <StatusIndicator type="warning">
        <CamelCase text={event.errorCode.replace(/Exception$/, '')} />
      </StatusIndicator>
    );
  return <StatusIndicator>Succeeded</StatusIndicator>;
}
