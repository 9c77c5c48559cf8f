import { loadConfig, type OidcConfig } from '../session/config';
import { navigate } from '../shell/router';

// The authorization code flow with PKCE (RFC 7636). The cluster verifies the ID token.

/** What must survive the visit to the provider. It grants nothing without the code, and is deleted on return. */
interface Pending {
  state: string;
  nonce: string;
  verifier: string;
  route: string;
  /** The index in scopeChoices. */
  attempt: number;
}

interface Provider {
  issuer?: string;
  authorization_endpoint: string;
  token_endpoint: string;
}

type Claims = Partial<Record<'nonce' | 'email' | 'preferred_username' | 'sub', string>> & Record<string, unknown>;

const storageKey = 'kmsd.oidc';
const timeoutMs = 30_000;

function base64Url(bytes: Uint8Array): string {
  return btoa(String.fromCharCode(...bytes))
    .replaceAll('+', '-')
    .replaceAll('/', '_')
    .replaceAll('=', '');
}

function random(): string {
  return base64Url(crypto.getRandomValues(new Uint8Array(32)));
}

function redirectUri(): string {
  return `${location.origin}/console/`;
}

async function askProvider<Answer>(url: string, form?: Record<string, string>): Promise<Answer> {
  const post = form && { method: 'POST', body: new URLSearchParams(form) };
  const response = await fetch(url, { ...post, credentials: 'omit', signal: AbortSignal.timeout(timeoutMs) }).catch(
    () => {
      throw new Error(`Could not reach ${url}. The provider must allow requests from ${location.origin} (CORS).`);
    },
  );
  const answer = (await response.json().catch(() => undefined)) as Record<string, string | undefined> | undefined;
  if (response.ok && answer) return answer as Answer;
  const reason = answer?.error_description ?? answer?.error ?? `HTTP status ${response.status}`;
  throw new Error(`The identity provider refused the request: ${reason}`);
}

async function discover({ issuer }: OidcConfig): Promise<Provider> {
  const provider = await askProvider<Provider>(`${issuer.replace(/\/$/, '')}/.well-known/openid-configuration`);
  if (provider.issuer !== issuer) throw new Error(`The provider's issuer differs from the configured one, ${issuer}.`);
  return provider;
}

/** Returns the scopes to try: all, without each optional one, and without any. A refusal does not name the scope. */
function scopeChoices({ scopes }: OidcConfig): string[] {
  const optional = ['offline_access', 'groups', 'profile', 'email'];
  const omissions: string[][] = [[], ...optional.map((scope) => [scope]), optional];
  return [...new Set(omissions.map((omitted) => scopes.filter((scope) => !omitted.includes(scope)).join(' ')))];
}

/** Leaves the console for the provider's sign-in page. */
export async function beginOidc(config: OidcConfig, attempt = 0): Promise<void> {
  const url = new URL((await discover(config)).authorization_endpoint);
  if (!['https:', new URL(config.issuer).protocol].includes(url.protocol)) {
    throw new Error("The provider's authorization endpoint does not use HTTPS.");
  }
  const pending: Pending = { state: random(), nonce: random(), verifier: random(), route: location.hash, attempt };
  const challenge = await crypto.subtle.digest('SHA-256', new TextEncoder().encode(pending.verifier));
  const request = {
    response_type: 'code',
    client_id: config.clientId,
    redirect_uri: redirectUri(),
    scope: scopeChoices(config)[attempt] ?? 'openid',
    state: pending.state,
    nonce: pending.nonce,
    code_challenge: base64Url(new Uint8Array(challenge)),
    code_challenge_method: 'S256',
  };
  for (const [name, value] of Object.entries(request)) url.searchParams.set(name, value);
  sessionStorage.setItem(storageKey, JSON.stringify(pending));
  location.assign(url);
}

function takePending(response: URLSearchParams): Pending {
  const pending = JSON.parse(sessionStorage.getItem(storageKey) ?? 'null') as Pending | null;
  sessionStorage.removeItem(storageKey);
  if (pending?.state !== response.get('state')) {
    throw new Error('The response does not belong to a sign-in that was started in this tab. Start again.');
  }
  return pending;
}

export function claimsOf(token: string): Claims {
  const payload = atob((token.split('.')[1] ?? '').replaceAll('-', '+').replaceAll('_', '/'));
  return JSON.parse(new TextDecoder().decode(Uint8Array.from(payload, (c) => c.charCodeAt(0)))) as Claims;
}

async function redeem(oidc: OidcConfig, code: string, pending: Pending): Promise<string> {
  const { id_token: token } = await askProvider<{ id_token?: string }>((await discover(oidc)).token_endpoint, {
    grant_type: 'authorization_code',
    code,
    client_id: oidc.clientId,
    redirect_uri: redirectUri(),
    code_verifier: pending.verifier,
  });
  if (!token) throw new Error('The identity provider returned no ID token. The scopes must include openid.');
  if (claimsOf(token).nonce !== pending.nonce) throw new Error('The ID token was issued for another sign-in.');
  return token;
}

/** Exchanges the provider's response for an ID token. It returns nothing if it starts again with fewer scopes. */
export async function finishOidc(response: URLSearchParams): Promise<{ oidc: OidcConfig; token: string } | undefined> {
  const pending = takePending(response);
  navigate(pending.route || '#/', { replace: true });
  const { oidc } = await loadConfig();
  if (!oidc) throw new Error('This node has no identity provider configured.');
  const next = pending.attempt + 1;
  if (response.get('error') === 'invalid_scope' && next < scopeChoices(oidc).length) {
    await beginOidc(oidc, next);
    return undefined;
  }
  const refusal = response.get('error_description') ?? response.get('error');
  if (refusal !== null) throw new Error(`The identity provider refused the sign-in: ${refusal}`);
  return { oidc, token: await redeem(oidc, response.get('code') ?? '', pending) };
}
