import Alert from '@cloudscape-design/components/alert';
import Button from '@cloudscape-design/components/button';
import { describeUnchecked, type Unchecked } from './unchecked';

export function NotChecked({ unchecked, onRetry }: { unchecked: Unchecked[]; onRetry?: () => void }) {
  if (unchecked.length === 0) return null;
  const retry = onRetry && (
    <Button formAction="none" onClick={onRetry}>
      Retry
    </Button>
  );
  return (
    <Alert type="warning" action={retry}>
      <span className="wrap">
        <strong>Not checked:</strong> {describeUnchecked(unchecked)}
      </span>
    </Alert>
  );
}
