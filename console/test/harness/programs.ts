import { execFile } from 'node:child_process';
import path from 'node:path';
import { promisify } from 'node:util';

export const run = promisify(execFile);

const repository = path.join(import.meta.dirname, '../../..');

/** Builds a Go program and returns its path. It is kept, so that the next run need not link it again. */
export async function goBuild(module: string, program: string): Promise<string> {
  const binary = path.join(repository, 'console/node_modules/.cache', path.basename(program));
  const cwd = path.join(repository, module);
  await run('go', ['build', '-buildvcs=false', '-ldflags=-w', '-o', binary, program], { cwd });
  return binary;
}
