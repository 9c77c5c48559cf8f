import Alert from '@cloudscape-design/components/alert';
import Box from '@cloudscape-design/components/box';
import Button from '@cloudscape-design/components/button';
import type { ReactNode } from 'react';
import { ApiError, isDenied, isThrottled, isUnavailable } from '../api/errors';
import { Reveal } from './Reveal';

interface Props {
  error: Error;
  /** What could not be loaded, such as "the key". */
  what?: string;
  header?: string;
  onRetry?: () => void;
  children?: ReactNode;
}

function advice(error: Error): string | undefined {
  if (isDenied(error)) return "Ask your account's administrator for the permission, or sign in as another principal.";
  if (isThrottled(error)) return 'The account has exceeded its request quota. Wait a moment and try again.';
  if (isUnavailable(error))
    return 'Check your connection and try again. If it keeps failing, ask an operator to run kmsd status.';
  return undefined;
}

export function ErrorAlert({ error, what = 'this page', header, onRetry, children }: Props) {
  const denied = isDenied(error);
  return (
    <div role="alert" className="wrap">
      <Alert
        type={denied && !header ? 'warning' : 'error'}
        header={header ?? (denied ? `You do not have permission to see ${what}` : `Could not load ${what}`)}
        action={onRetry && <Button onClick={onRetry}>Retry</Button>}
      >
        <div>{advice(error)}</div>
        <div>{error.message}</div>
        {children}
        {error instanceof ApiError && error.requestId && (
          <Box variant="small" color="inherit">
            {error.code}, request ID {error.requestId}
          </Box>
        )}
      </Alert>
    </div>
  );
}

/** Shows the error of something that the user has just submitted, and brings it into view. */
export function FailureAlert(props: Props) {
  return (
    <Reveal cause={props.error}>
      <ErrorAlert {...props} />
    </Reveal>
  );
}
