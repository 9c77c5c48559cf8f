/** An error response of the API. The status is 0 if no response arrived. */
export class ApiError extends Error {
  /** Is set if this or an earlier attempt of the call may have taken effect. */
  unanswered: boolean;
  /** Is set if the call was not retried, because that could undo somebody else's change. */
  retryWithheld = false;

  constructor(
    readonly code: string,
    message: string,
    readonly status = 0,
    readonly requestId?: string,
  ) {
    super(message);
    this.name = 'ApiError';
    // A node's 503 means that nothing was done. A load balancer may send its own after losing a node in mid-call.
    this.unanswered = isUnavailable(this) && !['ServiceUnavailable', 'ServiceUnavailableException'].includes(code);
  }
}

export function hasCode(error: unknown, ...codes: string[]): error is ApiError {
  return error instanceof ApiError && codes.includes(error.code);
}

export function isDenied(error: unknown): boolean {
  return hasCode(error, 'AccessDenied', 'AccessDeniedException');
}

// The protocols tell the next two denials from others only by their messages.

export function isExplicitDeny(error: unknown): boolean {
  return isDenied(error) && toError(error).message.includes('with an explicit deny');
}

export function isUnknownFunction(error: unknown): boolean {
  return isDenied(error) && toError(error).message.includes('cannot invoke the specified Lambda function');
}

export function isThrottled(error: unknown): boolean {
  return hasCode(error, 'Throttling', 'ThrottlingException');
}

/** Reports whether no node could answer. A write may still have taken effect. */
export function isUnavailable(error: unknown): boolean {
  return error instanceof ApiError && (error.status === 0 || error.status >= 500);
}

/** Reports whether a write that failed may have taken effect. A retry can be refused because it has. */
export function mayHaveApplied(error: unknown): boolean {
  return error instanceof ApiError && error.unanswered;
}

/** Reports whether the credential has expired, was deleted, or never existed. */
export function isCredentialRejected(error: unknown): boolean {
  return hasCode(error, 'ExpiredToken', 'ExpiredTokenException', 'InvalidClientTokenId', 'UnrecognizedClientException');
}

export function toError(thrown: unknown): Error {
  return thrown instanceof Error ? thrown : new Error(String(thrown));
}

/** Handles the failure of a read that the user need not be allowed. */
export function unlessDenied(error: unknown): undefined {
  if (!isDenied(error)) throw error;
  return undefined;
}
