/** A credential whose secret scripts can sign with, but cannot read. */
export interface Credential {
  accessKeyId: string;
  key: CryptoKey;
  sessionToken?: string;
}

export interface HttpRequest {
  method: string;
  url: URL;
  /** Names are in lowercase. */
  headers: Record<string, string>;
  body?: string;
}

export interface Scope {
  region: string;
  service: string;
}

const encoder = new TextEncoder();

function hmacKey(bytes: BufferSource): Promise<CryptoKey> {
  return crypto.subtle.importKey('raw', bytes, { name: 'HMAC', hash: 'SHA-256' }, false, ['sign']);
}

function hmac(key: CryptoKey, text: string): Promise<ArrayBuffer> {
  return crypto.subtle.sign('HMAC', key, encoder.encode(text));
}

function hex(bytes: ArrayBuffer): string {
  return Array.from(new Uint8Array(bytes), (byte) => byte.toString(16).padStart(2, '0')).join('');
}

async function sha256(text: string): Promise<string> {
  return hex(await crypto.subtle.digest('SHA-256', encoder.encode(text)));
}

export async function importCredential(
  accessKeyId: string,
  secret: string,
  sessionToken?: string,
): Promise<Credential> {
  return { accessKeyId, key: await hmacKey(encoder.encode(`AWS4${secret}`)), sessionToken };
}

/** Encodes everything but the unreserved characters of RFC 3986. */
function uriEncode(text: string): string {
  return encodeURIComponent(text).replace(/[!'()*]/g, (c) => `%${c.charCodeAt(0).toString(16).toUpperCase()}`);
}

function compare(a: string, b: string): number {
  return Number(a > b) - Number(a < b);
}

/** Returns a query string in the canonical form of Signature Version 4. */
export function canonicalQuery(parameters: Iterable<[string, string]>): string {
  return Array.from(parameters, ([name, value]) => [uriEncode(name), uriEncode(value)] as const)
    .sort((a, b) => compare(a[0], b[0]) || compare(a[1], b[1]))
    .map((pair) => pair.join('='))
    .join('&');
}

async function canonicalRequest({ method, url, headers, body = '' }: HttpRequest) {
  const signed = Object.entries({ ...headers, host: url.host }).sort((a, b) => compare(a[0], b[0]));
  const names = signed.map(([name]) => name).join(';');
  const lines = [
    method,
    url.pathname.split('/').map(uriEncode).join('/'),
    canonicalQuery(url.searchParams),
    ...signed.map(([name, value]) => `${name}:${value.trim().replace(/ +/g, ' ')}`),
    '',
    names,
    await sha256(body),
  ];
  return { names, hash: await sha256(lines.join('\n')) };
}

/** Returns the request's headers with a Signature Version 4 for the given time. */
export async function sign(request: HttpRequest, credential: Credential, scope: Scope, time: number) {
  const stamp = new Date(time).toISOString().replace(/[-:]|\.\d+/g, '');
  const headers: Record<string, string> = { ...request.headers, 'x-amz-date': stamp };
  if (credential.sessionToken) headers['x-amz-security-token'] = credential.sessionToken;

  const parts = [stamp.slice(0, 8), scope.region, scope.service, 'aws4_request'];
  let key = credential.key;
  for (const part of parts) key = await hmacKey(await hmac(key, part));

  const { names, hash } = await canonicalRequest({ ...request, headers });
  const path = parts.join('/');
  const signature = hex(await hmac(key, ['AWS4-HMAC-SHA256', stamp, path, hash].join('\n')));
  const fields = `Credential=${credential.accessKeyId}/${path}, SignedHeaders=${names}, Signature=${signature}`;
  return { ...headers, authorization: `AWS4-HMAC-SHA256 ${fields}` };
}
