import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { createServer, type IncomingHttpHeaders, type IncomingMessage, type ServerResponse } from 'node:http';
import { Agent, request as httpsRequest } from 'node:https';
import type { AddressInfo } from 'node:net';
import path from 'node:path';
import { buffer } from 'node:stream/consumers';
import { gzipSync } from 'node:zlib';
import { shared } from './shared';

interface Reply {
  status: number;
  headers: IncomingHttpHeaders;
  body: Buffer;
}

/** A request that passed the balancer. The operation is X-Amz-Target's, or else the path. */
export interface Exchange {
  operation: string;
  url: string;
  headers: IncomingHttpHeaders;
  responseBytes: number;
}

const types: Record<string, string | undefined> = {
  '.html': 'text/html',
  '.js': 'text/javascript',
  '.css': 'text/css',
  '.svg': 'image/svg+xml',
};

/** With KMSD_CONSOLE_BUILD, returns the file of that directory that replaces the embedded one. */
function localFile(url: string): string | undefined {
  const directory = process.env.KMSD_CONSOLE_BUILD;
  const name = /^\/console\/((?:assets\/)?[\w.-]*)(\?|$)/.exec(url)?.[1];
  if (!directory || name === undefined) return undefined;
  const file = path.join(directory, name || 'index.html');
  return existsSync(file) ? file : undefined;
}

/** A load balancer on localhost. It uses the first node that accepts the connection, and repeats only GET requests. */
export class Balancer {
  readonly exchanges: Exchange[] = [];
  private nodes = shared().nodes;
  private readonly agent = new Agent({ ca: readFileSync(shared().caFile), servername: 'localhost', keepAlive: true });
  private readonly toLose = new Set<string>();
  private readonly toDrop = new Map<string, () => Promise<unknown>>();
  private readonly server = createServer((request, response) => {
    this.serve(request, response).catch(() => response.writeHead(502).end('Bad Gateway'));
  });

  get url(): string {
    return `http://localhost:${(this.server.address() as AddressInfo).port}`;
  }

  async start(): Promise<void> {
    await once(this.server.listen(0, '127.0.0.1'), 'listening');
  }

  stop(): void {
    this.server.close().closeAllConnections();
    this.agent.destroy();
  }

  prefer(name: string): void {
    this.nodes = this.nodes.toSorted((a, b) => Number(b.name === name) - Number(a.name === name));
  }

  /** Lets the next call of an operation reach the cluster, and answers it as if the node had died. */
  loseNextResponse(operation: string): void {
    this.toLose.add(operation);
  }

  /** Lets the next call of an operation reach the cluster, calls `act`, and closes the connection without a response. */
  dropNextResponse(operation: string, act: () => Promise<unknown>): void {
    this.toDrop.set(operation, act);
  }

  private async serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { url = '', headers } = request;
    const operation =
      String(headers['x-amz-target'] ?? '')
        .split('.')
        .pop() || url;
    const file = localFile(url);
    const reply = file ? await this.serveLocal(request, file) : await this.forward(request, url, await buffer(request));
    this.exchanges.push({ operation, url, headers, responseBytes: reply.body.length });
    if (this.toLose.delete(operation)) throw new Error('the response is lost');
    const act = this.toDrop.get(operation);
    if (act) {
      this.toDrop.delete(operation);
      await act();
      response.destroy();
      return;
    }
    response.writeHead(reply.status, reply.headers).end(reply.body);
  }

  /** Serves a local file with the security headers that the node sends for its own. */
  private async serveLocal(request: IncomingMessage, file: string): Promise<Reply> {
    const { headers } = await this.forward(request, '/console/', Buffer.alloc(0));
    const body = gzipSync(readFileSync(file), { level: 6 });
    delete headers.etag;
    headers['content-type'] = types[path.extname(file)] ?? 'application/octet-stream';
    return {
      status: 200,
      headers: { ...headers, 'content-encoding': 'gzip', 'content-length': `${body.length}` },
      body,
    };
  }

  private async forward({ method, headers }: IncomingMessage, url: string, body: Buffer): Promise<Reply> {
    for (const { port } of this.nodes) {
      try {
        const sent = httpsRequest({ host: '127.0.0.1', port, path: url, method, headers, agent: this.agent }).end(body);
        const [reply] = (await once(sent, 'response')) as [IncomingMessage];
        sent.on('error', () => undefined); // Reading the body reports it.
        return { status: reply.statusCode ?? 0, headers: reply.headers, body: await buffer(reply) };
      } catch (error) {
        if (method !== 'GET' && (error as NodeJS.ErrnoException).code !== 'ECONNREFUSED') throw error;
      }
    }
    throw new Error('no node is running');
  }
}
