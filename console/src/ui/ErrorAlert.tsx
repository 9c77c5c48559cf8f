import Alert from '@cloudscape-design/components/alert';
import Box from '@cloudscape-design/components/box';
import Button from '@cloudscape-design/components/button';
import { useContext, type ReactNode } from 'react';
import { ApiError, isDenied, isExplicitDeny, isThrottled, isUnavailable, isUnknownFunction } from '../api/errors';
import { SessionContext } from '../session/context';
import { Reveal } from './Reveal';

interface Props {
  error: Error;
  /** What could not be loaded, such as "the key". */
  what?: string;
  header?: string;
  type?: 'warning' | 'error';
  onRetry?: () => void;
  children?: ReactNode;
}

function advice(error: Error, isRoot: boolean): string | undefined {
  if (isUnknownFunction(error))
    return 'There is no such function for this account. Check its name, or ask an operator to register it.';
  const isRootOnKey = isRoot && error.message.includes('perform: kms:'); // A key policy can lock the root user out.
  if (isExplicitDeny(error) && !isRootOnKey)
    return "A Deny statement refuses this, so no further permission helps until that is removed. The account's root user can always edit the policy of a user, a role, a secret or a parameter.";
  if (isDenied(error) && isRoot) return 'Not even the root user is allowed this. Sign in as a principal that is.';
  if (isDenied(error)) return "Ask your account's administrator for the permission, or sign in as another principal.";
  if (isThrottled(error)) return 'The account has exceeded its request quota. Wait a moment and try again.';
  if (error instanceof ApiError && error.retryWithheld)
    return 'The console did not send it again, because that could undo what somebody else has changed since. Check the current state before you try again.';
  if (isUnavailable(error))
    return 'The cluster may have lost its quorum, or your connection may be down. If trying again fails, ask an operator to run kmsd status.';
  return undefined;
}

export function ErrorAlert({ error, what = 'this page', header, type, onRetry, children }: Props) {
  const isRoot = useContext(SessionContext)?.identity.arn.endsWith(':root') ?? false;
  const denied = isDenied(error);
  return (
    <div role="alert" className="wrap">
      <Alert
        type={type ?? (denied && !header ? 'warning' : 'error')}
        header={header ?? (denied ? `You do not have permission to see ${what}` : `Could not load ${what}`)}
        action={onRetry && <Button onClick={onRetry}>Retry</Button>}
      >
        <div>{advice(error, isRoot)}</div>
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
