import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { run } from './programs';

/** Calls `use` with a new directory, and removes that afterward. */
export async function withDirectory<Result>(use: (directory: string) => Promise<Result>): Promise<Result> {
  const directory = mkdtempSync(path.join(tmpdir(), 'kmsd-console-'));
  try {
    return await use(directory);
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

/** Returns a self-signed certificate for localhost, and its key. */
export function localCertificate(): Promise<{ cert: Buffer; key: Buffer }> {
  return withDirectory(async (cwd) => {
    const request = 'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key.pem -out cert.pem';
    await run('openssl', `${request} -subj /CN=localhost -addext subjectAltName=DNS:localhost`.split(' '), { cwd });
    return { cert: readFileSync(path.join(cwd, 'cert.pem')), key: readFileSync(path.join(cwd, 'key.pem')) };
  });
}
