import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { ClusterNode } from './node';
import { goBuild } from './programs';
import { startProvider } from './provider';
import { operatorAccount, type Shared } from './shared';

/** Lets the tests, which run in another process, kill and restart the nodes, and run commands on them. */
async function serveControl(nodes: ClusterNode[]) {
  const server = createServer((request, response) => {
    const [, verb, name, ...args] = request.url?.split('/') ?? [];
    const node = nodes.find((each) => each.name === name);
    const act = () => (verb === 'kill' ? node?.kill() : verb === 'run' ? node?.command(args) : node?.start());
    Promise.resolve(act()).then(
      () => response.writeHead(node ? 200 : 404).end(),
      (error: unknown) => response.writeHead(500).end(String(error)),
    );
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return { server, port: (server.address() as AddressInfo).port };
}

async function formCluster(first: ClusterNode, others: ClusterNode[]) {
  const created = await first.command(['init', '--json', '--account', operatorAccount]);
  const { accessKeyId, secretAccessKey, apiCaFile } = JSON.parse(created) as Shared['root'] & { apiCaFile: string };
  await first.start();
  for (const node of others) {
    const { token } = JSON.parse(await first.command(['token', 'create', '--json'])) as { token: string };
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
  const stopping = new AbortController();
  const stop = async () => {
    stopping.abort();
    control.server.close();
    await Promise.all(nodes.map((node) => node.kill()));
    rmSync(directory, { recursive: true, force: true });
  };

  try {
    const binary = process.env.KMSD_CONSOLE_BINARY ?? (await goBuild('.', './cmd/kmsd'));
    const { issuer, settings } = await startProvider(directory, stopping.signal);
    const first = await ClusterNode.create('kms1', binary, directory, settings);
    nodes.push(first);
    for (const name of ['kms2', 'kms3']) nodes.push(await ClusterNode.create(name, binary, directory, settings));
    const cluster: Shared = {
      ...(await formCluster(first, nodes.slice(1))),
      binary,
      issuer,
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
