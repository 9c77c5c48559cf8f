import { createHash, randomUUID, sign } from 'node:crypto';
import type { BrowserContext, Route } from '@playwright/test';
import { shared } from './shared';

/** Ways in which a test makes the provider misbehave. */
export interface Faults {
  state?: string;
  nonce?: string;
  deny?: string;
}

const cors = { 'access-control-allow-origin': '*' };

function idToken(claims: object): string {
  const { issuer, clientId, privateKey } = shared().provider;
  const now = Math.floor(Date.now() / 1000);
  const payload = { iss: issuer, aud: clientId, sub: 'subject-1', iat: now, exp: now + 600, ...claims };
  const parts = [{ alg: 'RS256', kid: 'test', typ: 'JWT' }, payload];
  const signed = parts.map((part) => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.');
  return `${signed}.${sign('sha256', Buffer.from(signed), privateKey).toString('base64url')}`;
}

/** Answers the browser as an OpenID provider that requires PKCE (RFC 7636) and signs everyone in as one user. */
export async function serveProvider(context: BrowserContext, email: string, faults: Faults = {}): Promise<void> {
  const { issuer, clientId } = shared().provider;
  const granted = new Map<string, URLSearchParams>();

  const authorize = (route: Route) => {
    const asked = new URL(route.request().url()).searchParams;
    const code = randomUUID();
    const valid = asked.get('response_type') === 'code' && asked.get('code_challenge_method') === 'S256';
    if (valid && asked.get('scope')?.split(' ').includes('openid')) granted.set(code, asked);
    const outcome: Record<string, string> = faults.deny
      ? { error: 'access_denied', error_description: faults.deny }
      : { code };
    const answer = new URLSearchParams({ ...outcome, state: faults.state ?? asked.get('state') ?? '' });
    const location = `${asked.get('redirect_uri') ?? ''}?${answer.toString()}`;
    return route.fulfill({ status: 302, headers: { location } });
  };

  const token = (route: Route) => {
    const form = new URLSearchParams(route.request().postData() ?? '');
    const asked = granted.get(form.get('code') ?? '');
    granted.delete(form.get('code') ?? '');
    const challenge = createHash('sha256')
      .update(form.get('code_verifier') ?? '')
      .digest('base64url');
    const sameClient = form.get('client_id') === clientId && form.get('redirect_uri') === asked?.get('redirect_uri');
    if (!sameClient || asked?.get('code_challenge') !== challenge) {
      return route.fulfill({ status: 400, headers: cors, json: { error: 'invalid_grant' } });
    }
    const id = idToken({ email, nonce: faults.nonce ?? asked.get('nonce') });
    return route.fulfill({ headers: cors, json: { token_type: 'Bearer', access_token: randomUUID(), id_token: id } });
  };

  const metadata = { issuer, authorization_endpoint: `${issuer}/authorize`, token_endpoint: `${issuer}/token` };
  await context.route(`${issuer}/.well-known/openid-configuration`, (route) =>
    route.fulfill({ headers: cors, json: metadata }),
  );
  await context.route(`${issuer}/authorize?*`, authorize);
  await context.route(`${issuer}/token`, token);
}
