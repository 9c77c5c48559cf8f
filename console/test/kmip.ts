import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import type { Cluster, User } from './harness/cluster';

export async function createClient(cluster: Cluster, user: User, name: string, ...flags: string[]): Promise<void> {
  const out = mkdtempSync(path.join(tmpdir(), 'kmsd-kmip-'));
  await cluster
    .kmsd(user, 'kmip', 'client', 'create', name, '--key=alias/databases', `--out=${out}`, ...flags)
    .finally(() => rmSync(out, { recursive: true }));
}
