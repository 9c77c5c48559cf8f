import { observeDate, serverNow, wasSkewed } from './clock';
import { ApiError, isThrottled, isUnavailable, toError } from './errors';
import { sign, type Credential, type HttpRequest, type Scope } from './sigv4';
import { Xml } from './xml';

const attemptTimeoutMs = 25_000;
/** Long enough for an election, and for a load balancer to notice a failed node. */
const retryWindowMs = 30_000;
const longestPauseMs = 2_000;

const fetchOptions: RequestInit = { cache: 'no-store', credentials: 'omit', redirect: 'error' };

/** Prevents a retry by failing. It is told whether an earlier attempt may have taken effect. */
export type BeforeRetry = (unanswered: boolean) => Promise<unknown>;

export interface Call extends HttpRequest {
  /** Absent for calls that need no signature. */
  signer?: { credential: Credential; scope: Scope };
  signal?: AbortSignal;
  invocationId?: string;
  beforeRetry?: BeforeRetry;
  /** Allows a retry after an attempt that may have taken effect. */
  repeatable?: boolean;
}

function errorFields(body: string): { code?: string; message?: string } {
  try {
    if (body.startsWith('<')) {
      const error = Xml.parse(body).child('Error');
      return { code: error.text('Code'), message: error.text('Message') };
    }
    const fields = JSON.parse(body) as { __type?: string; message?: string; Message?: string };
    return { code: fields.__type?.split('#').pop(), message: fields.message ?? fields.Message };
  } catch {
    return {}; // a load balancer's error page
  }
}

function responseError({ status, headers }: Response, body: string): ApiError {
  const { code, message } = errorFields(body);
  const requestId = headers.get('x-amzn-requestid') ?? undefined;
  return new ApiError(code || `HTTP ${status}`, message || code || `HTTP status ${status}`, status, requestId);
}

async function exchange({ url, method, body, signal }: Call, headers: Record<string, string>) {
  const timeout = AbortSignal.timeout(attemptTimeoutMs);
  const either = signal ? AbortSignal.any([signal, timeout]) : timeout;
  try {
    const response = await fetch(url, { method, body, headers, signal: either, ...fetchOptions });
    return { response, text: await response.text() };
  } catch {
    signal?.throwIfAborted();
    throw new ApiError('NetworkError', timeout.aborted ? 'The request timed out.' : 'The connection failed.');
  }
}

async function attempt(call: Call, time: number): Promise<string> {
  const headers = call.signer ? await sign(call, call.signer.credential, call.signer.scope, time) : call.headers;
  const { response, text } = await exchange(call, headers);
  observeDate(response.headers.get('date'));
  if (!response.ok) throw responseError(response, text);
  return text;
}

function pause(attempts: number): Promise<void> {
  const limit = Math.min(100 * 2 ** attempts, longestPauseMs);
  return new Promise((resolve) => setTimeout(resolve, limit * (0.5 + Math.random() / 2)));
}

/**
 * Sends a call and returns the body of the response. It retries any call that has certainly changed nothing, and
 * otherwise only a repeatable one. All attempts have the same invocation ID.
 */
export async function send(call: Call): Promise<string> {
  const headers = { ...call.headers, 'amz-sdk-invocation-id': call.invocationId ?? crypto.randomUUID() };
  const deadline = performance.now() + retryWindowMs;
  let unanswered = false;
  for (let attempts = 1; ; attempts++) {
    const time = serverNow();
    try {
      // The browser resends a request if a reused connection closes. The cluster recognizes the copy by this ID.
      const own = { 'amz-sdk-request': `attempt=${attempts}`, 'x-kmsd-attempt-id': crypto.randomUUID() };
      return await attempt({ ...call, headers: { ...headers, ...own } }, time);
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      unanswered ||= error.unanswered;
      error.unanswered = unanswered;
      error.retryWithheld = unanswered && !call.repeatable;
      const retryable = isUnavailable(error) || isThrottled(error) || wasSkewed(time);
      if (!retryable || error.retryWithheld || performance.now() > deadline) throw error;
    }
    await pause(attempts);
    try {
      await call.beforeRetry?.(unanswered);
    } catch (thrown) {
      const error = thrown instanceof ApiError ? thrown : new ApiError('Conflict', toError(thrown).message, 409);
      error.unanswered = unanswered;
      throw error;
    }
  }
}
