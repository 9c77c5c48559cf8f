import { readdirSync, readFileSync } from 'node:fs';

/** @param {string} directory */
function notice(directory) {
  /** @type {unknown} */
  const manifest = JSON.parse(readFileSync(`${directory}/package.json`, 'utf8'));
  const { name, version, license } = /** @type {{name: string, version: string, license?: string}} */ (manifest);
  const texts = readdirSync(directory)
    .filter((file) => /^(licen[cs]e|notice|third-party|copyrightnotice)/i.test(file))
    .sort()
    .map((file) => readFileSync(`${directory}/${file}`, 'utf8').replaceAll('\r\n', '\n').trim());
  if (texts.length === 0 && !license) throw new Error(`${name} states no license`);
  return [`${'='.repeat(80)}\n${name} ${version}${license ? ` (${license})` : ''}`, ...texts].join('\n\n');
}

/**
 * Returns the licenses and notices of the packages that the given source files belong to.
 * @param {string[]} inputs
 */
export function licenses(inputs) {
  const directories = inputs.flatMap((input) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(input) ?? []);
  const notices = [...new Set(directories)].sort().map(notice);
  return ["kmsd's console includes the following software.", ...notices].join('\n\n') + '\n';
}
