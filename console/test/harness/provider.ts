import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { get } from 'node:https';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { buffer } from 'node:stream/consumers';
import { goBuild } from './programs';
import { operatorAccount } from './shared';

export const clientId = 'console';
export const offeredRoles = ['auditor', 'key-administrator'];

/** Starts the OpenID provider of the client tests, which is another project's implementation. */
export async function startProvider(directory: string, stop: AbortSignal) {
  const provider = spawn(await goBuild('test/clients', './provider'), { stdio: ['pipe', 'pipe', 'ignore'] });
  stop.addEventListener('abort', () => provider.kill());
  const lines = createInterface(provider.stdout);
  const [line] = (await once(lines, 'line', { signal: AbortSignal.timeout(120_000) })) as [string];
  const { Issuer: issuer } = JSON.parse(line) as { Issuer: string };

  // Its certificate is self-signed, and nodes do not fetch keys from loopback addresses.
  const [response] = (await once(get(`${issuer}/keys`, { rejectUnauthorized: false }), 'response')) as [
    IncomingMessage,
  ];
  const keys = path.join(directory, 'provider.json');
  writeFileSync(keys, await buffer(response));

  const settings = {
    // Without a file for GitHub, kmsd app create --github would make a node call it.
    KMSD_OIDC_KEYS: `${issuer}=${keys},https://token.actions.githubusercontent.com=${keys}`,
    KMSD_CONSOLE_ISSUER: issuer,
    KMSD_CONSOLE_CLIENT: clientId,
    KMSD_CONSOLE_ROLES: offeredRoles.map((name) => `arn:aws:iam::${operatorAccount}:role/${name}`).join(','),
  };
  return { issuer, settings };
}
