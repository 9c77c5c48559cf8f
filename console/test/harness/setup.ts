import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { ClusterNode, run } from './node';
import { operatorAccount, type Shared } from './shared';

async function buildKmsd(directory: string): Promise<string> {
  const binary = path.join(directory, 'kmsd');
  await run('go', ['build', '-o', binary, './cmd/kmsd'], { cwd: path.join(import.meta.dirname, '../../..') });
  return binary;
}

/** Lets the tests, which run in another process, kill and restart the nodes. */
async function serveControl(nodes: ClusterNode[]) {
  const server = createServer((request, response) => {
    const [, verb, name] = request.url?.split('/') ?? [];
    const node = nodes.find((each) => each.name === name);
    Promise.resolve(verb === 'kill' ? node?.kill() : node?.start()).then(
      () => response.writeHead(node ? 200 : 404).end(),
      (error: unknown) => response.writeHead(500).end(String(error)),
    );
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return { server, port: (server.address() as AddressInfo).port };
}

/** The nodes read the provider's key from a file, and provider.ts answers the browser. Nothing connects to it. */
function createProvider(directory: string, issuer: string) {
  const { publicKey, privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
  const keys = path.join(directory, 'provider.json');
  writeFileSync(
    keys,
    JSON.stringify({ keys: [{ ...publicKey.export({ format: 'jwk' }), kid: 'test', alg: 'RS256' }] }),
  );
  const roles = ['auditor', 'key-administrator'].map((name) => `arn:aws:iam::${operatorAccount}:role/${name}`);
  const pem = privateKey.export({ format: 'pem', type: 'pkcs8' }).toString();
  const provider = { issuer, clientId: 'kmsd-console', roles, privateKey: pem };
  const settings = {
    KMSD_OIDC_KEYS: `${issuer}=${keys}`,
    KMSD_CONSOLE_ISSUER: issuer,
    KMSD_CONSOLE_CLIENT: provider.clientId,
    KMSD_CONSOLE_ROLES: roles.join(','),
  };
  return { provider, settings };
}

async function formCluster(first: ClusterNode, others: ClusterNode[]) {
  const created = await first.command(['init', '--json', '--account', operatorAccount]);
  const { accessKeyId, secretAccessKey, apiCaFile } = JSON.parse(created) as Shared['root'] & { apiCaFile: string };
  const root = { AWS_ACCESS_KEY_ID: accessKeyId, AWS_SECRET_ACCESS_KEY: secretAccessKey, AWS_CA_BUNDLE: apiCaFile };
  const createToken = ['token', 'create', '--json', '--endpoint', `https://127.0.0.1:${first.port}`];
  await first.start();
  for (const node of others) {
    const { token } = JSON.parse(await first.command(createToken, root)) as { token: string };
    await node.command(['join', '--token', token, first.clusterAddress]);
    await node.start();
  }
  return { root: { accessKeyId, secretAccessKey }, caFile: apiCaFile };
}

/** Starts the three nodes that all tests share, and returns the function that stops them. */
export default async function setup() {
  const directory = mkdtempSync(path.join(tmpdir(), 'kmsd-console-'));
  const nodes: ClusterNode[] = [];
  const control = await serveControl(nodes);
  const stop = async () => {
    control.server.close();
    await Promise.all(nodes.map((node) => node.kill()));
    rmSync(directory, { recursive: true, force: true });
  };

  try {
    const binary = process.env.KMSD_CONSOLE_BINARY ?? (await buildKmsd(directory));
    const { provider, settings } = createProvider(directory, `https://localhost:${control.port}`);
    const first = await ClusterNode.create('kms1', binary, directory, settings);
    nodes.push(first);
    for (const name of ['kms2', 'kms3']) nodes.push(await ClusterNode.create(name, binary, directory, settings));
    const cluster: Shared = {
      ...(await formCluster(first, nodes.slice(1))),
      binary,
      provider,
      nodes: nodes.map(({ name, port }) => ({ name, port })),
      control: `http://127.0.0.1:${control.port}`,
    };
    process.env.KMSD_CONSOLE_CLUSTER = JSON.stringify(cluster);
  } catch (error) {
    await stop();
    throw error;
  }
  return stop;
}
