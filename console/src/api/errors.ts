/** An error response of the API. The status is 0 if no response arrived. */
export class ApiError extends Error {
  /** Is set if an earlier attempt of the same call got no answer. */
  followsUnanswered = false;

  constructor(
    readonly code: string,
    message: string,
    readonly status = 0,
    readonly requestId?: string,
  ) {
    super(message);
    this.name = 'ApiError';
  }
}

export function hasCode(error: unknown, ...codes: string[]): error is ApiError {
  return error instanceof ApiError && codes.includes(error.code);
}

export function isDenied(error: unknown): boolean {
  return hasCode(error, 'AccessDenied', 'AccessDeniedException');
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
  return isUnavailable(error) || (error instanceof ApiError && error.followsUnanswered);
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
